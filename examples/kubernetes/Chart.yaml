apiVersion: v2
name: grove
description: A cluster of Grove, a coordination server for the clients of ZooKeeper and etcd
type: application
version: 0.11.0
appVersion: "0.11.0"
kubeVersion: ">=1.25.0-0"
keywords: [zookeeper, etcd, coordination]
