# "make release" builds the archives and packages into dist. It publishes nothing. See CONTRIBUTING.md.
version: 2
project_name: ssmr

snapshot:
  version_template: "{{ .Env.VERSION }}"

builds:
  - main: ./server/ssmr-server
    binary: ssmr-server
    goos: [linux, darwin]
    goarch: [amd64, arm64]
    env: [CGO_ENABLED=0]
    flags: [-trimpath]
    ldflags: [-w]
    mod_timestamp: "{{ .CommitTimestamp }}"

archives:
  - wrap_in_directory: true
    files:
      - LICENSE
      - THIRD_PARTY_NOTICES
      - "*.md"
      - docs
      - configs/*.yaml
      - configs/haproxy
      - configs/monitoring
      - configs/systemd

nfpms:
  - formats: [deb]
    file_name_template: "{{ .ConventionalFileName }}"
    maintainer: The ssmr authors
    description: |-
      distributed database that speaks the PostgreSQL protocol
      ssmr replicates every row with Raft, and lets applications decide where each
      row lives.
    license: Apache-2.0
    section: database
    dependencies: [passwd]
    recommends: [ca-certificates, postgresql-client]
    contents:
      - {src: configs/systemd/ssmr.service, dst: /lib/systemd/system/ssmr.service}
      - {src: configs/debian/ssmr.yaml, dst: /usr/share/ssmr/ssmr.yaml}  # postinst copies it to /etc/ssmr
      - {src: configs/systemd/ssmr.yaml, dst: /usr/share/doc/ssmr/examples/cluster.yaml}
      - {src: LICENSE, dst: /usr/share/doc/ssmr/copyright}
      - {src: THIRD_PARTY_NOTICES, dst: /usr/share/doc/ssmr/THIRD_PARTY_NOTICES}
      - {src: CHANGELOG.md, dst: /usr/share/doc/ssmr/CHANGELOG.md}
    scripts:
      postinstall: configs/debian/postinst
      preremove: configs/debian/prerm
      postremove: configs/debian/postrm

# Syft lists the modules that each archive's binary contains.
sboms:
  - artifacts: archive
    documents: ["{{ .ArtifactName }}.spdx.json"]
    args: [$artifact, --output, "spdx-json=$document"]
    env: [SYFT_CHECK_FOR_APP_UPDATE=false]

checksum:
  name_template: SHA256SUMS
