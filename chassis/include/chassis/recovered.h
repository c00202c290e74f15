/* chassis/recovered.h: the name by which the recovery of a cluster tells the txservers that their
 * table may have lost writes. It is part of the clustermaster's new state, so every txserver sees
 * it before it opens a log, also if the command is interrupted. */
#ifndef CHASSIS_RECOVERED_H
#define CHASSIS_RECOVERED_H

/* %s is the cell. The value is two decimal numbers with a space between them: the id of the last
 * recovery, which each further one raises, and its time in microseconds. The nodes below this one
 * belong to the txservers. */
#define CH_RECOVERED_NAME "/%s/groups/recovered/cluster"

#endif
