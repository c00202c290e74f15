/* chassis/certificate.h: the cell's own certificate authority, and who a certificate names. Pure
 * functions over PEM texts; OpenSSL does the cryptography. Times are seconds since 1970.
 *
 * A certificate says who holds it in one URI (SPIFFE):
 *     spiffe://CELL/machine/m7    a machine: all processes on it share this identity
 *     spiffe://CELL/admin/anna    a person, or a tool that acts for one
 *     spiffe://CELL/viewer/bob    a read-only administrator
 * Only a machine's certificate is valid for a server. It has the DNS name CH_CERTIFICATE_HOST, by
 * which clients check that a server belongs to the cell, whatever its address is. */
#ifndef CHASSIS_CERTIFICATE_H
#define CHASSIS_CERTIFICATE_H

#include "base/bytes.h"

#define CH_CERTIFICATE_HOST "strata.internal"
enum { CH_IDENTITY_NAME_MAX = 64, CH_FINGERPRINT_MAX = 65 };

enum ch_identity_kind { CH_NOBODY, CH_MACHINE, CH_ADMIN, CH_VIEWER };
struct ch_identity {
    enum ch_identity_kind kind;
    char cell[CH_IDENTITY_NAME_MAX], name[CH_IDENTITY_NAME_MAX]; /* with a NUL */
    char key[CH_FINGERPRINT_MAX]; /* of a certificate: SHA-256 of its public key, in hex */
};
const char *ch_identity_kind_name(enum ch_identity_kind kind); /* "machine" */
/* False: the URI is no identity of ours. Cells and names are [a-z0-9][a-z0-9-]*. */
bool ch_identity_parse(struct base_bytes uri, struct ch_identity *identity);

/* A certificate with its private key, both PEM. */
struct ch_credential {
    struct base_buf certificate, key;
};
void ch_credential_free(struct ch_credential *credential); /* wipes the key */

/* Makes an authority: a self-signed certificate for the cell, valid for ten years. What it signs
 * for another cell is refused everywhere. All keys are ECDSA P-256. INVALID_ARGUMENT: no cell can
 * have this name. */
struct base_status ch_authority_make(const char *cell, int64_t now,
                                     struct ch_credential *authority) BASE_MUST_CHECK;
/* The cell that an authority is of. INVALID_ARGUMENT: the certificate does not decode. */
struct base_status ch_authority_cell(struct base_bytes pem,
                                     char cell[CH_IDENTITY_NAME_MAX]) BASE_MUST_CHECK;
/* Makes a key, and a request (PKCS#10, PEM) that proves that the sender holds it. The identity is
 * not in it: whoever signs decides that. */
void ch_request_make(struct base_buf *key, struct base_buf *request);
/* The same for a key that exists. DATA_LOSS: it does not decode. */
struct base_status ch_request_again(struct base_bytes key,
                                    struct base_buf *request) BASE_MUST_CHECK;
/* Signs a request. `hosts` are more names and addresses of a machine, as a server:
 * "10.0.0.1,db.example"; may be empty. INVALID_ARGUMENT: it does not decode, its signature or its
 * kind of key is wrong, or nobody can have this identity. */
struct base_status ch_authority_sign(const struct ch_credential *authority,
                                     struct base_bytes request, const struct ch_identity *identity,
                                     const char *hosts, int64_t now, int64_t lifetime_s,
                                     struct base_buf *certificate) BASE_MUST_CHECK;

struct ch_certificate_facts {
    struct ch_identity identity; /* CH_NOBODY: it names none, as an authority's */
    int64_t from, until;
    int64_t lifetime_s;                   /* as given to ch_authority_sign */
    char serial[41];                      /* hex */
    char fingerprint[CH_FINGERPRINT_MAX]; /* SHA-256 of the whole certificate, in hex */
};
/* The first certificate of a PEM text, as a part of that text. */
struct base_bytes ch_certificate_first(struct base_bytes pem);
/* Reads the first certificate of a PEM text. It does not check who signed it. INVALID_ARGUMENT: it
 * does not decode. */
struct base_status ch_certificate_read(struct base_bytes pem,
                                       struct ch_certificate_facts *facts) BASE_MUST_CHECK;
/* Whether one of `authorities` (PEM, one or more) has signed it and it is valid now.
 * UNAUTHENTICATED says what is wrong. */
struct base_status ch_certificate_verify(struct base_bytes pem, struct base_bytes authorities,
                                         int64_t now) BASE_MUST_CHECK;

/* ---- join tokens ---- */

/* What a new machine needs to join a cell: "strata-join.CELL.FINGERPRINT.SECRET". The fingerprint
 * is the authority's, so the machine cannot be led to another cell. The secret works once; the cell
 * keeps only its SHA-256 (hex). */
struct ch_join_token {
    char cell[CH_IDENTITY_NAME_MAX], fingerprint[CH_FINGERPRINT_MAX], secret[CH_FINGERPRINT_MAX];
};
struct base_status ch_join_token_make(const char *cell, struct base_bytes authority,
                                      struct ch_join_token *token) BASE_MUST_CHECK;
void ch_join_token_text(const struct ch_join_token *token, struct base_buf *out);
bool ch_join_token_parse(const char *text, struct ch_join_token *token);
void ch_secret_hash(const char *secret, char hash[CH_FINGERPRINT_MAX]);

#endif
