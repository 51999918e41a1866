# The .deb and .rpm packages. .ci/release fills in the variables.
name: grove
arch: ${ARCH}
platform: linux
version: ${VERSION}
version_schema: semver
section: database
priority: optional
maintainer: The developers of Grove <grove@localhost>
description: |
  Coordination server that speaks ZooKeeper's protocol.
  A replicated tree of small nodes for configuration, naming, locks, elections
  and service discovery, with validators, history and NATS subscribers.
homepage: https://github.com/grove-coordination/grove
license: Apache-2.0

contents:
  - {src: "${STAGE}/grove", dst: /usr/bin/grove, expand: true, file_info: {mode: 0755}}
  - {src: "${STAGE}/grove.service", dst: /usr/lib/systemd/system/grove.service, expand: true, file_info: {mode: 0644}}
  - {src: "${STAGE}/koanf.yaml", dst: /etc/grove/koanf.yaml, type: "config|noreplace", expand: true, file_info: {mode: 0640, group: grove}}
  - {dst: /var/lib/grove, type: dir, file_info: {mode: 0700, owner: grove, group: grove}}
  - {src: koanf.yaml, dst: /usr/share/doc/grove/koanf.yaml, file_info: {mode: 0644}}
  - {src: .ci/release.d/package/README.md, dst: /usr/share/doc/grove/README.md, file_info: {mode: 0644}}
  - {src: LICENSE, dst: /usr/share/doc/grove/copyright, file_info: {mode: 0644}}
  - {src: "${STAGE}/grove.cdx.json", dst: /usr/share/doc/grove/grove.cdx.json, expand: true, file_info: {mode: 0644}}

scripts:
  preinstall: .ci/release.d/preinstall.sh
  postinstall: .ci/release.d/postinstall.sh
  preremove: .ci/release.d/preremove.sh

overrides:
  deb: {depends: [passwd]}
  rpm: {depends: [shadow-utils]}

deb: {compression: zstd}
rpm: {compression: zstd, buildhost: localhost}
