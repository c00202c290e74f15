/* client_shares.h (private to chassis): how many connections each client address has at a port, so
 * that no client takes all of them.
 *
 * A connection counts for as long as its socket is open in this process, whoever owns it by then.
 * Nobody has to say when it ends. Linux gives each socket a number that no other socket ever gets
 * (SO_COOKIE), so a look at a descriptor tells whether it still is the same connection. These looks
 * are taken only when there seems to be no room. */
#ifndef CHASSIS_CLIENT_SHARES_H
#define CHASSIS_CLIENT_SHARES_H

#include <stddef.h>
#include <stdint.h>
#include <sys/socket.h>

enum {
    CH__SHARE = 4,        /* one client address gets a fourth of the connections */
    CH__SHARE_MAX = 2048, /* and no more than these */
};

struct ch__shares {
    size_t max, share, total;
    int64_t looked_ms;
    struct ch__place {
        uint64_t cookie; /* 0: free */
        struct ch__address_count *count;
    } * places; /* by descriptor */
    size_t place_count;
    /* The addresses that have connections, in a tree of tsearch(3). Clients choose these keys, and
     * could make them collide in a hash table. */
    void *counts;
};

enum ch__room { CH__ROOM, CH__NO_SHARE, CH__FULL };

/* Makes room for `wanted` connections, each of which may cost `files_each` descriptors. It raises
 * the process's limit of descriptors for them. Where the system refuses, there is less room. */
void ch__shares_init(struct ch__shares *shares, size_t wanted, size_t files_each);
void ch__shares_free(struct ch__shares *shares);
/* Counts a connection, unless its client has its share (CH__NO_SHARE) or there is no room for
 * anybody (CH__FULL). An IPv6 client counts by the first half of its address, because the second is
 * its own to choose. */
enum ch__room ch__shares_take(struct ch__shares *shares, int fd,
                              const struct sockaddr_storage *client);
/* How many connections this client has, and how many the client of a counted connection has. */
size_t ch__shares_of_client(const struct ch__shares *shares, const struct sockaddr_storage *client);
size_t ch__shares_of_connection(const struct ch__shares *shares, int fd);
/* Makes room at once. Call it before you close the descriptor. */
void ch__shares_give_back(struct ch__shares *shares, int fd);

#endif
