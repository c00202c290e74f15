/* chassis/roster.h: the machines and administrators that belong to a cell now (ADR 0012).
 *
 * A certificate counts only while its identity and its key are on the roster. So deleting a line
 * locks the holder out, even one who has stolen the authority's key. The roster is a text:
 *
 *     spiffe://prod/admin/anna 5be1…
 *     spiffe://prod/machine/m4 09c7… 10.0.0.4
 *     spiffe://prod/machine/m1 77d0… 10.0.0.1 7340 1
 *
 * A machine's line has its address. When the machine has a seat, which is the right and the duty to
 * run a clustermaster, the line also has that process's port and the seat's number. The holders of
 * other zones are on the roster too.
 *
 * A line may end in a second key while its holder's key is replaced, such
 * as "next:41aa…". Both keys count. The roster then also has the line CH_ROSTER_CHECKS_SERVERS,
 * which tells callers to check servers against it. No function here waits. */
#ifndef CHASSIS_ROSTER_H
#define CHASSIS_ROSTER_H

#include "chassis/certificate.h"

enum { CH_HOST_MAX = 100, CH_FOUNDER_SEAT = 1 };

#define CH_ROSTER_CHECKS_SERVERS "check-servers"

/* The steps of a key's replacement, in their order. */
enum ch_key_step {
    CH_KEY_SETTLED,  /* there is no second key */
    CH_KEY_NEXT,     /* "next:": the second key is new, and not in use yet */
    CH_KEY_OLD,      /* "old:": the holder is to change from the second key to the first */
    CH_KEY_RETIRING, /* "retiring:": it has, and connections with the second key are replaced */
};

struct ch_holder {
    struct ch_identity identity;
    char host[CH_HOST_MAX]; /* "": an administrator */
    uint16_t port;
    uint64_t seat; /* 0: none. A machine that is seated again gets another number */
    enum ch_key_step step;
    char other_key[CH_FINGERPRINT_MAX];
};
/* One line, without its newline. False: it is malformed. */
bool ch_holder_parse(struct base_bytes line, struct ch_holder *holder);
const char *ch_holder_text(const struct ch_holder *holder, struct base_arena *arena);

struct ch_roster {
    struct ch_holder *holders; /* by cell, kind and name */
    size_t count;
    size_t changing; /* holders with a second key */
    bool checks_servers;
};
/* Leaves malformed lines out. */
struct ch_roster ch_roster_parse(struct base_bytes text, struct base_arena *arena);
/* NULL: the roster lacks the identity, or has it only with other keys. */
const struct ch_holder *ch_roster_find(const struct ch_roster *roster,
                                       const struct ch_identity *identity);
/* The lines of a cell's machines that have a seat. */
const char *ch_roster_seats(const struct ch_roster *roster, const char *cell,
                            struct base_arena *arena);
/* The clustermasters of a cell: "10.0.0.1:7340,10.0.0.2:7340". "": none is known. */
const char *ch_roster_masters(const struct ch_roster *roster, const char *cell,
                              struct base_arena *arena);

#endif
