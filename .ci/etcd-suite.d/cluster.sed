# Changes framework/integration/cluster.go of etcd's tests, so that it uses process.go.txt.

# The server of a member is a Process.
s/^(\tServer +)\*etcdserver.EtcdServer/\1*Process/
s/m\.Server, err = /m.Server.EtcdServer, err = /
s/([( ])m\.Server([,)])/\1m.Server.EtcdServer\2/

# process.go.txt replaces these methods.
s/^(func \(m \*Member\) )Launch\(/\1embeddedLaunch(/
s/^(func \(c \*Cluster\) )(WaitMembersMatch|waitVersion)\(/\1embedded\2(/

# Only an embedded server has etcd's files, which the framework checks after a stop.
s/^\tif !m\.Closed \{/\tif false {/
