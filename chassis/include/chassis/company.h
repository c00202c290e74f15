/* chassis/company.h: the company's own certificate, for the DNS name that clients dial.
 *
 * It is one PEM text with the certificate, its chain and its key, so that all are replaced in one
 * step. A TLS door looks for it in the file CH_COMPANY_FILE, beside its usual certificate. Only a
 * client that asks for one of its names (SNI) gets it. So a client that dials an address and trusts
 * the cell's authority goes on working. */
#ifndef CHASSIS_COMPANY_H
#define CHASSIS_COMPANY_H

#include "base/bytes.h"

#define CH_COMPANY_FILE "company.pem"

/* Whether a door could serve `name` with this text now. INVALID_ARGUMENT says why not. Pure. */
struct base_status ch_company_check(struct base_bytes pem, const char *name,
                                    int64_t now) BASE_MUST_CHECK;

#endif
