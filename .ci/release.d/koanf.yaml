# Settings of the service. Without any, the server listens on this machine only.
#
#   grove serve --help                all settings
#   /usr/share/doc/grove/koanf.yaml   the same as a file, with the defaults
#
# The unit of the service sets data.dir to /var/lib/grove. Restart the service after a change: systemctl restart grove
#
# For clients on other machines, with the address of this one; read "grove manual security" first:
#
# listen:
#   zookeeper: 10.0.0.1:2181
