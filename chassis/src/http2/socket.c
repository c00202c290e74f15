/* socket.c: the bytes of a connection, plain or through TLS.
 *
 * OpenSSL writes to the socket, but reads from memory that is filled here. It would otherwise read
 * on for as long as a client sends records without data, and hold the loop. */
#include <errno.h>
#include <netinet/in.h>
#include <netinet/tcp.h>
#include <openssl/err.h>
#include <openssl/ssl.h>
#include <sys/socket.h>
#include <unistd.h>

#include "http2_int.h"

enum { TLS_READ_BYTES = 17 << 10 };                 /* the largest record fits */
enum { UNANSWERED_MAX = 2, UNANSWERED_MS = 15000 }; /* both are reached when a host is gone */

void ch__http2_client_close(const struct ch__http2_client *client)
{
    SSL_free(client->tls);
    shutdown(client->fd, SHUT_RDWR);
    close(client->fd);
}

void ch__h2_socket_begin(struct ch__h2_connection *connection)
{
    SSL *tls = connection->client.tls;
    if (!tls)
        return;
    BIO *memory = BIO_new(BIO_s_mem());
    BASE_ASSERT(memory != NULL);
    BIO_set_fd(SSL_get_wbio(tls), connection->client.fd, BIO_NOCLOSE);
    SSL_set0_rbio(tls, memory);
}

static ssize_t of_socket(ssize_t result)
{
    if (result > 0)
        return result;
    return result < 0 && (errno == EAGAIN || errno == EINTR) ? CH__H2_BLOCKED : CH__H2_ENDED;
}

/* SSL_get_error needs an empty queue of errors, which gRPC shares on this thread. */
static ssize_t of_tls(SSL *tls, int result)
{
    if (result > 0)
        return result;
    int error = SSL_get_error(tls, result);
    ERR_clear_error();
    return error == SSL_ERROR_WANT_READ || error == SSL_ERROR_WANT_WRITE ? CH__H2_BLOCKED
                                                                         : CH__H2_ENDED;
}

static ssize_t read_socket(struct ch__h2_connection *connection, uint8_t *data, size_t len)
{
    ssize_t got = of_socket(recv(connection->client.fd, data, len, 0));
    connection->wire_bytes += got > 0 ? (size_t)got : 0;
    return got;
}

static bool tls_has_more(SSL *tls)
{
    return SSL_has_pending(tls) || BIO_ctrl_pending(SSL_get_rbio(tls)) > 0;
}

static ssize_t read_tls(struct ch__h2_connection *connection, uint8_t *data, size_t len, bool *more)
{
    SSL *tls = connection->client.tls;
    uint8_t records[TLS_READ_BYTES];
    ssize_t got = CH__H2_BLOCKED, raw = 0;
    ERR_clear_error();
    if (tls_has_more(tls))
        got = of_tls(tls, SSL_read(tls, data, (int)len));
    if (got == CH__H2_BLOCKED) {
        got = raw = read_socket(connection, records, sizeof(records));
        if (raw > 0) {
            BASE_ASSERT(BIO_write(SSL_get_rbio(tls), records, (int)raw) == raw);
            got = of_tls(tls, SSL_read(tls, data, (int)len));
        }
    }
    *more = got > 0 && (raw == sizeof(records) || tls_has_more(tls));
    return got;
}

ssize_t ch__h2_read(struct ch__h2_connection *connection, uint8_t *data, size_t len, bool *more)
{
    if (connection->client.tls && !connection->half_shut)
        return read_tls(connection, data, len, more);
    ssize_t got = read_socket(connection, data, len);
    *more = got == (ssize_t)len;
    return got;
}

ssize_t ch__h2_write(struct ch__h2_connection *connection, const uint8_t *data, size_t len)
{
    SSL *tls = connection->client.tls;
    if (!tls)
        return of_socket(send(connection->client.fd, data, len, MSG_NOSIGNAL));
    ERR_clear_error();
    return of_tls(tls, SSL_write(tls, data, (int)len));
}

/* Both counts return to 0 with an acknowledgement. The probes are those of a closed window. */
bool ch__h2_host_answers(const struct ch__h2_connection *connection)
{
    struct tcp_info info;
    socklen_t len = sizeof(info);
    return getsockopt(connection->client.fd, IPPROTO_TCP, TCP_INFO, &info, &len) == 0 &&
           ((info.tcpi_retransmits < UNANSWERED_MAX && info.tcpi_probes < UNANSWERED_MAX) ||
            info.tcpi_last_ack_recv < UNANSWERED_MS);
}

void ch__h2_shut_writing(struct ch__h2_connection *connection)
{
    if (connection->client.tls && SSL_shutdown(connection->client.tls) < 0)
        ERR_clear_error();
    shutdown(connection->client.fd, SHUT_WR);
}
