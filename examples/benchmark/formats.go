package main

import (
	"google.golang.org/protobuf/encoding/prototext"
	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/types/descriptorpb"
)

// formatTasks returns the tasks that write the document in the other formats, under the same expression.
func formatTasks(l load) (tasks []task) {
	const yaml = "name: checkout\nreplicas: 3\nport: 8080\nmode: safe\nhosts: [10.0.0.11, 10.0.0.12]\ntls: 1\n"
	add := func(name, data string, flags ...string) {
		l.data = data
		tasks = append(tasks, task{table: ruleCost, name: "an expression on " + name, part: "rules", only: "grove", measure: underRule(l, flags...)})
	}
	add("YAML", yaml, "--format=yaml", plainExpression)
	add("two documents of YAML", yaml+"---\n"+yaml,
		"--format=yaml-documents", "--cel=new.all(d, d.replicas <= 10 && d.mode in ['fast', 'safe'])")
	add("TOML", "name = 'checkout'\nreplicas = 3\nport = 8080\nmode = 'safe'\nhosts = ['10.0.0.11', '10.0.0.12']\ntls = 1\n",
		"--format=toml", plainExpression)
	add("properties", "name=checkout\nreplicas=3\nport=8080\nmode=safe\nhosts=10.0.0.11,10.0.0.12\ntls=1\n",
		"--format=properties", "--cel=int(new.replicas) <= 10 && new.mode in ['fast', 'safe']")
	add("Protobuf", "\x0a\x08checkout\x10\x03\x18\x90\x3f\x22\x04safe\x2a\x0910.0.0.11\x2a\x0910.0.0.12\x30\x01",
		"--format=protobuf", "--descriptors=document.binpb", "--message-type=Document", plainExpression)
	return tasks
}

// documentDescriptors returns the descriptor set of the document in Protobuf.
func documentDescriptors() ([]byte, error) {
	const text = `file {name: "document.proto" syntax: "proto3" message_type {name: "Document"
		field {name: "name" number: 1 type: TYPE_STRING}
		field {name: "replicas" number: 2 type: TYPE_INT32}
		field {name: "port" number: 3 type: TYPE_INT32}
		field {name: "mode" number: 4 type: TYPE_STRING}
		field {name: "hosts" number: 5 type: TYPE_STRING label: LABEL_REPEATED}
		field {name: "tls" number: 6 type: TYPE_INT32}}}`
	var set descriptorpb.FileDescriptorSet
	if err := prototext.Unmarshal([]byte(text), &set); err != nil {
		return nil, err
	}
	return proto.Marshal(&set)
}
