package zoocfg

import (
	"slices"
	"strings"
)

// prefix is that of ZooKeeper's system properties.
const prefix = "zookeeper."

// configKeys are the keys that ZooKeeper reads from its configuration file itself. A system property with the same name has
// no effect. It makes a system property of every other key in the file, with the prefix.
var configKeys = []string{
	"autopurge.purgeInterval", "autopurge.snapRetainCount", "clientPort", "clientPortAddress", "clientPortListenBacklog",
	"connectToLearnerMasterLimit", "dataDir", "dataLogDir", "dynamicConfigFile", "electionAlg", "initLimit",
	"jvm.pause.info-threshold.ms", "jvm.pause.monitor", "jvm.pause.sleep.time.ms", "jvm.pause.warn-threshold.ms",
	"localSessionsEnabled", "localSessionsUpgradingEnabled", "maxClientCnxns", "maxSessionTimeout", "minSessionTimeout",
	"multiAddress.enabled", "multiAddress.reachabilityCheckEnabled", "multiAddress.reachabilityCheckTimeoutMs",
	"observerMasterPort", "oraclePath", "peerType", "portUnification", "quorum.auth.enableSasl",
	"quorum.auth.kerberos.servicePrincipal", "quorum.auth.learner.saslLoginContext", "quorum.auth.learnerRequireSasl",
	"quorum.auth.server.saslLoginContext", "quorum.auth.serverRequireSasl", "quorum.cnxn.threads.size", "quorumListenOnAllIPs",
	"reconfigEnabled", "secureClientPort", "secureClientPortAddress", "sslQuorum", "sslQuorumReloadCertFiles",
	"standaloneEnabled", "syncEnabled", "syncLimit", "tickTime",
}

// readsItself reports whether ZooKeeper reads a key of its configuration file without a system property.
func readsItself(key string) bool {
	return slices.Contains(configKeys, key) || strings.HasPrefix(key, "metricsProvider.") || membership(entry{key: key})
}

// propertyOf is the name behind which ZooKeeper finds a key of its configuration file.
func propertyOf(key string) string {
	if readsItself(key) {
		return key
	}
	return prefix + key
}

// unprefixed are system properties without the prefix. ZooKeeper cannot get them from its configuration file.
var unprefixed = []string{"jute.maxbuffer", "readonlymode.enabled", "znode.container.", loginConfig}

// misplaced is the reason why ZooKeeper itself does not heed an entry, "" if it does.
func misplaced(e entry) string {
	bare := strings.TrimPrefix(e.key, prefix)
	isUnprefixed := slices.ContainsFunc(unprefixed, func(name string) bool { return strings.HasPrefix(bare, name) })
	switch {
	case e.java && readsItself(bare):
		return "ZooKeeper reads it only from its configuration file"
	case e.java && isUnprefixed && bare != e.key:
		return "ZooKeeper reads the system property " + bare
	case e.java && bare == e.key && !isUnprefixed && slices.Contains(mapped, prefix+bare):
		return "ZooKeeper reads the system property " + prefix + bare
	case !e.java && isUnprefixed:
		return "ZooKeeper does not read it from this file, but from the command line of Java; if it is there, add it with -D"
	case !e.java && bare != e.key:
		return "ZooKeeper does not read it: in this file its name is " + bare
	}
	return ""
}

// mapped are the system properties with an equivalent in Grove.
var mapped = []string{
	digestAlgorithm, superDigest, superUser, x509Super, superPassword, loginSection, allowFailed,
	removeHost, removeRealm, authToLocal,
	requireSASL, requireAuth, requiredSchemes, fourLetterWords,
	"zookeeper.maxCnxns", "zookeeper.nio.sessionlessCnxnTimeout", "zookeeper.snapCount",
	adminEnabled, adminAddress, adminPort,
	clientKeys.name + ".location", clientTrusted.name + ".location", clientAuth,
	peerKeys.name + ".location", peerTrusted.name + ".location",
}
