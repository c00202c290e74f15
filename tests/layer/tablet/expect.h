/* expect.h: what the tests of this layer share: checks of calls, and methods by short names. */
#ifndef TESTS_TABLET_EXPECT_H
#define TESTS_TABLET_EXPECT_H

#include "google/bigtable/admin/v2/bigtable_table_admin.strata.h"
#include "google/bigtable/v2/bigtable.strata.h"
#include "ok.h"
#include "strata/tablet/v1/tablet.strata.h"

#define DATA(NAME) \
    (&google__bigtable__v2__bigtable__service.methods[GOOGLE__BIGTABLE__V2__BIGTABLE__##NAME])
#define ADMIN(NAME)                                              \
    (&google__bigtable__admin__v2__bigtable_table_admin__service \
          .methods[GOOGLE__BIGTABLE__ADMIN__V2__BIGTABLE_TABLE_ADMIN__##NAME])
#define MASTER(NAME) \
    (&strata__tablet__v1__tabletmaster__service.methods[STRATA__TABLET__V1__TABLETMASTER__##NAME])
#define SERVER(NAME) \
    (&strata__tablet__v1__tabletserver__service.methods[STRATA__TABLET__V1__TABLETSERVER__##NAME])

#endif
