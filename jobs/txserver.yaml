# The members of the transaction layer's shards. Each has its part of the shards' logs on its machine's disk, so it stays there.
name: txserver
owner: strata
command: txserver
tasks: 3 # at first; then the txservers choose their tasks (strata shards servers)
spread: machine
pinned: true
resources: { cpu: 300m, memory: 1GiB, disk: 2GiB }
after: [tabletserver]
variants:
  - when: [emulator]
    tasks: 1
    args: [--alone, --shards=1, --cache-bytes=16MiB, --conflict-bytes=32MiB]
  - when: [bigtable-only]
    autostart: false
  - when: [witness] # a zone without data runs no other job
    args: [--witness]
    after: []
  - when: [zones]
    args: ["--zones=${zones}"]
