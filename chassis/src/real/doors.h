/* doors.h (private to chassis): how a process of a cell reaches the others, and they it
 * (ADR 0011). A machine's init sets two folders, and all its processes inherit them:
 *
 * STRATA_SOCKETS      Processes of one host meet at unix sockets there. A socket is named after the
 *                     address that it stands for: "SOCKETS/127.0.0.2:40113".
 *                     STRATA_HOST has the name or address that this machine advertises.
 * STRATA_CREDENTIALS  Other hosts are reached by mutual TLS (credentials.h).
 *
 * Without the first, processes use TCP on loopback addresses as well. Without the second, they
 * cannot leave the host. */
#ifndef CHASSIS_DOORS_H
#define CHASSIS_DOORS_H

#include <stdbool.h>
#include <stddef.h>

#include "base/status.h"

enum { CH__SOCKET_PATH_MAX = 108, CH__SOCKET_URI_MAX = 5 + 3 * CH__SOCKET_PATH_MAX };

/* Whether the address is this machine's or a loopback address, and processes meet at sockets here.
 * Then sets the path of its socket. */
bool ch__door_socket(const char *address, char path[CH__SOCKET_PATH_MAX]);
/* The same with the path as a percent-encoded URI, which is what gRPC reads. */
bool ch__door_uri(const char *address, char uri[CH__SOCKET_URI_MAX]);
/* Removes the socket of a dead server, and tries whether a new one can be made, because gRPC would
 * not say why it cannot. The caller has the address's port. */
struct base_status ch__door_clear(const char *address) BASE_MUST_CHECK;
/* Writes the host of `address` with the port of `bound`. Others know a machine by that host. */
void ch__door_with_port(const char *address, const char *bound, char text[128]);
/* Takes a port for a socket: "127.0.0.2:0" becomes "127.0.0.2:40113" in `bound`. Nobody listens on
 * the port, but no other process gets it until *fd is closed. */
struct base_status ch__door_reserve(const char *address, char bound[128], int *fd) BASE_MUST_CHECK;

bool ch__door_is_unix(const char *address);

#endif
