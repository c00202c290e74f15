/* trust_int.h (private to chassis/trust): what certificates and tokens share.
 *
 * OpenSSL keeps a thread's errors in a queue until somebody reads them. gRPC runs on the same
 * threads and would take ours for its own. So a function that has failed empties the queue before
 * it returns. */
#ifndef CHASSIS_TRUST_INT_H
#define CHASSIS_TRUST_INT_H

#include <openssl/err.h>
#include <openssl/evp.h>
#include <openssl/pem.h>

#include "base/bytes.h"

/* For the last argument of the PEM readers. Without it they ask at the terminal for the passphrase
 * of an encrypted text. */
#define CH__NO_PASSPHRASE ((void *)"")

/* A failed status with the reason that OpenSSL gives. Empties its queue. */
struct base_status ch__crypto_fail(enum base_code code, const char *what) BASE_MUST_CHECK;

/* Reads from `text`, which is borrowed until BIO_free. */
BIO *ch__bio_read(struct base_bytes text);
/* Appends to `out` what was written to the BIO, and frees that, wiped. */
void ch__bio_take(BIO *bio, struct base_buf *out);
void ch__private_key_put(EVP_PKEY *key, struct base_buf *out); /* PKCS#8, PEM */

/* Each writes two digits a byte, and a NUL. */
void ch__random_hex(size_t len, char *out);
void ch__sha256_hex(struct base_bytes data, char out[65]);

/* Whether it can be the name of a cell, a machine, a person or a key: [a-z0-9][a-z0-9-]*, and
 * shorter than CH_IDENTITY_NAME_MAX. */
bool ch__name_valid(const char *name);

#endif
