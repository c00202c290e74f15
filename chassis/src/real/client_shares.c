/* client_shares.c: see client_shares.h. */
#include "client_shares.h"

#include <netinet/in.h>
#include <search.h>
#include <stdlib.h>
#include <string.h>
#include <sys/resource.h>

#include "base/heap.h"
#include "base/status.h"
#include "fiber/clock.h"

static const int64_t LOOK_EVERY_MS = 100; /* so refusing costs little */

struct ch__address_count {
    uint8_t key[1 + 8]; /* the length of the address or prefix, and its bytes */
    size_t held;
};

void ch__shares_init(struct ch__shares *shares, size_t wanted, size_t files_each)
{
    const rlim_t needed = (rlim_t)wanted * files_each;
    struct rlimit files;
    getrlimit(RLIMIT_NOFILE, &files);
    if (files.rlim_cur < needed) {
        files.rlim_cur = files.rlim_max < needed ? files.rlim_max : needed;
        setrlimit(RLIMIT_NOFILE, &files);
    }
    size_t max = files.rlim_cur < needed ? files.rlim_cur / files_each : wanted;
    size_t share = max / CH__SHARE < CH__SHARE_MAX ? max / CH__SHARE : CH__SHARE_MAX;
    *shares = (struct ch__shares){ .max = max, .share = share };
}

void ch__shares_free(struct ch__shares *shares)
{
    tdestroy(shares->counts, free);
    free(shares->places);
}

static int by_key(const void *a, const void *b)
{
    const struct ch__address_count *left = a, *right = b;
    return memcmp(left->key, right->key, sizeof(left->key));
}

static struct ch__address_count zero_count(const struct sockaddr_storage *client)
{
    const struct in6_addr *v6 = &((const struct sockaddr_in6 *)client)->sin6_addr;
    const void *address = &((const struct sockaddr_in *)client)->sin_addr;
    size_t len = 4;
    if (client->ss_family == AF_INET6 && IN6_IS_ADDR_V4MAPPED(v6)) {
        address = v6->s6_addr + 12;
    } else if (client->ss_family == AF_INET6) {
        address = v6;
        len = 8;
    }
    struct ch__address_count count = { .key = { (uint8_t)len } };
    memcpy(count.key + 1, address, len);
    return count;
}

/* Returns NULL for a client without connections. */
static struct ch__address_count *count_of(const struct ch__shares *shares,
                                          const struct sockaddr_storage *client)
{
    struct ch__address_count wanted = zero_count(client);
    struct ch__address_count **found = tfind(&wanted, &shares->counts, by_key);
    return found ? *found : NULL;
}

static uint64_t cookie_of(int fd)
{
    uint64_t cookie = 0;
    socklen_t len = sizeof(cookie);
    return getsockopt(fd, SOL_SOCKET, SO_COOKIE, &cookie, &len) == 0 ? cookie : 0;
}

size_t ch__shares_of_client(const struct ch__shares *shares, const struct sockaddr_storage *client)
{
    const struct ch__address_count *count = count_of(shares, client);
    return count ? count->held : 0;
}

size_t ch__shares_of_connection(const struct ch__shares *shares, int fd)
{
    bool counted = (size_t)fd < shares->place_count && shares->places[fd].cookie != 0;
    return counted ? shares->places[fd].count->held : 0;
}

void ch__shares_give_back(struct ch__shares *shares, int fd)
{
    if ((size_t)fd >= shares->place_count || shares->places[fd].cookie == 0)
        return;
    shares->places[fd].cookie = 0;
    struct ch__address_count *count = shares->places[fd].count;
    if (--count->held == 0) {
        tdelete(count, &shares->counts, by_key);
        free(count);
    }
    shares->total--;
}

/* Finds the connections that others have closed. */
static void look(struct ch__shares *shares)
{
    int64_t now_ms = ch__clock_read(CLOCK_MONOTONIC) / CH_MS;
    if (now_ms - shares->looked_ms < LOOK_EVERY_MS)
        return;
    shares->looked_ms = now_ms;
    for (size_t fd = 0; fd < shares->place_count; fd++)
        if (shares->places[fd].cookie != 0 && cookie_of((int)fd) != shares->places[fd].cookie)
            ch__shares_give_back(shares, (int)fd);
}

static enum ch__room room(const struct ch__shares *shares, const struct sockaddr_storage *client)
{
    if (ch__shares_of_client(shares, client) >= shares->share)
        return CH__NO_SHARE;
    return shares->total >= shares->max ? CH__FULL : CH__ROOM;
}

enum ch__room ch__shares_take(struct ch__shares *shares, int fd,
                              const struct sockaddr_storage *client)
{
    uint64_t cookie = cookie_of(fd);
    ch__shares_give_back(shares, fd); /* of an earlier connection, which is closed */
    if (cookie == 0)
        return CH__ROOM; /* some sandboxes have no such numbers: there is no counting there */
    if (room(shares, client) != CH__ROOM)
        look(shares);
    enum ch__room answer = room(shares, client);
    if (answer != CH__ROOM)
        return answer;
    if ((size_t)fd >= shares->place_count) {
        size_t count = (size_t)fd * 2 + 64;
        shares->places = base_realloc(shares->places, count * sizeof(shares->places[0]));
        memset(shares->places + shares->place_count, 0,
               (count - shares->place_count) * sizeof(shares->places[0]));
        shares->place_count = count;
    }
    struct ch__address_count *count = count_of(shares, client);
    if (!count) {
        count = base_calloc(1, sizeof(*count));
        *count = zero_count(client);
        BASE_ASSERT(tsearch(count, &shares->counts, by_key));
    }
    shares->places[fd] = (struct ch__place){ .cookie = cookie, .count = count };
    count->held++;
    shares->total++;
    return CH__ROOM;
}
