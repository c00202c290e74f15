# One for each disk of each machine. The clustermaster adds them when a machine joins, and removes them when it leaves.
name: blockserver
owner: strata
command: blockserver
tasks: every-disk
pinned: true
resources: { cpu: 500m, memory: 512MiB, disk: 8GiB }
after: [blockmaster]
