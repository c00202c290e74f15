# Serves the Datastore front door, gRPC and REST on one port.
name: queryserver
owner: strata
command: queryserver
tasks: 1 # on one computer
autoscale: { min: 3, max: 64, cpu: 600m } # on real hosts; a machine runs one for each 8 cores (4 under load) and 4 GiB
front: datastore
resources: { cpu: 300m, memory: 256MiB }
after: [txserver]
variants:
  - when: [bigtable-only]
    autostart: false
  - when: [multi-host]
    tasks: 3
    spread: machine
  - unless: [multi-host] # one address leads to one task
    autoscale: none
  - when: [large-local]
    autoscale: { min: 1, max: 64, cpu: 600m }
    spread: machine
  # For development, a query gets the composite index that it lacks. In production, a reader's query must not start an index build.
  - unless: [multi-host, enforce-indexes]
    args: [--create-indexes=true]
  - when: [allow-reset]
    args: [--allow-reset=true]
  - args: ["--export-dir=${dir}/exports"] # the queryservers of one host share it
  - when: [emulator]
    args: ["--shutdown-file=${dir}/shutdown", "--emulator-dir=${dir}"]
  - when: [zones]
    args: ["--zones=${zones}"]
  - when: [witness]
    autostart: false
