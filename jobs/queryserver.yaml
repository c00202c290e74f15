# Serves the Datastore front door, gRPC and REST on one port.
name: queryserver
owner: strata
command: queryserver
tasks: 1 # on one computer
autoscale: { min: 3, max: 64, cpu: 600m } # on real hosts, at most one a machine
front: datastore
resources: { cpu: 300m, memory: 256MiB }
after: [txserver]
