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
  - {src: "${STAGE}/grove-follow.service", dst: /usr/lib/systemd/system/grove-follow.service, expand: true, file_info: {mode: 0644}}
  - {src: "${STAGE}/grove-watch@.service", dst: /usr/lib/systemd/system/grove-watch@.service, expand: true, file_info: {mode: 0644}}
  - {src: "${STAGE}/koanf.yaml", dst: /etc/grove/koanf.yaml, type: "config|noreplace", expand: true, file_info: {mode: 0640, group: grove}}
  - {dst: /var/lib/grove, type: dir, file_info: {mode: 0700, owner: grove, group: grove}}
  - {src: .ci/release.d/package/backup.sh, dst: /usr/lib/grove/backup, file_info: {mode: 0755}}
  - {src: .ci/release.d/package/grove-backup.service, dst: /usr/lib/systemd/system/grove-backup.service, file_info: {mode: 0644}}
  - {src: examples/systemd/grove-backup.timer, dst: /usr/lib/systemd/system/grove-backup.timer, file_info: {mode: 0644}}
  - {dst: /var/backups/grove, type: dir, file_info: {mode: 0700}}
  - {src: "${STAGE}/completion.bash", dst: /usr/share/bash-completion/completions/grove, expand: true, file_info: {mode: 0644}}
  - {src: "${STAGE}/completion.fish", dst: /usr/share/fish/vendor_completions.d/grove.fish, expand: true, file_info: {mode: 0644}}
  - {src: "${STAGE}/completion.zsh", dst: /usr/share/zsh/vendor-completions/_grove, packager: deb, expand: true, file_info: {mode: 0644}}
  - {src: "${STAGE}/completion.zsh", dst: /usr/share/zsh/site-functions/_grove, packager: rpm, expand: true, file_info: {mode: 0644}}
  - {src: "${STAGE}/validators/*", dst: /usr/share/grove/validators/, expand: true, file_info: {mode: 0644}}
  - {src: koanf.yaml, dst: /usr/share/doc/grove/koanf.yaml, file_info: {mode: 0644}}
  - {src: .ci/release.d/package/README.md, dst: /usr/share/doc/grove/README.md, file_info: {mode: 0644}}
  - {src: LICENSE, dst: /usr/share/doc/grove/copyright, file_info: {mode: 0644}}
  # Small systems leave out /usr/share/doc when they install a package.
  - {src: "${STAGE}/THIRD-PARTY.txt", dst: /usr/share/licenses/grove/THIRD-PARTY.txt, expand: true, file_info: {mode: 0644}}
  - {src: LICENSE, dst: /usr/share/licenses/grove/LICENSE, file_info: {mode: 0644}}
  - {src: "${STAGE}/grove.cdx.json", dst: /usr/share/doc/grove/grove.cdx.json, expand: true, file_info: {mode: 0644}}

scripts:
  preinstall: .ci/release.d/preinstall.sh
  postinstall: .ci/release.d/postinstall.sh
  preremove: .ci/release.d/preremove.sh
  postremove: .ci/release.d/postremove.sh

overrides:
  deb: {depends: [passwd]}
  rpm: {depends: [shadow-utils]}

deb: {compression: zstd}
rpm: {compression: zstd, buildhost: localhost}
