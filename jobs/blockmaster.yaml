# The masters of blockstore, which hold metadata only. They are one consensus group. Each has its log on its machine's disk, so it
# stays there. `strata up` sets how many there are: 1 in a cell of one or two machines, 3 in a larger one.
name: blockmaster
owner: strata
command: blockmaster
tasks: 3
group: true
spread: machine
pinned: true
resources: { cpu: 200m, memory: 256MiB, disk: 1GiB }
