# Serves tablets, and the Bigtable endpoint. In a local cluster of small machines only task 0 serves that.
name: tabletserver
owner: strata
command: tabletserver
tasks: 3 # on one computer
autoscale: { min: 3, max: 64, cpu: 500m } # on real hosts; a machine runs one for each 8 cores (4 under load) and 4 GiB
front: bigtable
resources: { cpu: 300m, memory: 1GiB }
after: [tabletmaster]
variants:
  - when: [emulator] # small caches, so that all tasks fit a container of 512 MiB
    tasks: 1
    args: [--memtable-bytes=8MiB, --memory-bytes-max=64MiB, --block-cache-bytes=32MiB, --in-memory-bytes=16MiB, --index-cache-bytes=32MiB, --gc-grace=true]
  - when: [multi-host]
    spread: machine
  - unless: [multi-host] # one address leads to one task
    autoscale: none
  - when: [large-local]
    autoscale: { min: 1, max: 64, cpu: 500m }
    spread: machine
  - when: [witness]
    autostart: false
