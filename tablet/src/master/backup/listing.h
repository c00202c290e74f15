/* listing.h: filter, order and pages of ListBackups. Pure.
 *
 *   order_by = FIELD [asc | desc] { , ... }
 *
 * Case matters neither there nor in the filter (chassis/list_filter.h). A page token is the sort
 * key of the page's last backup, so deletions between two pages do no harm. */
#ifndef TAB_LISTING_H
#define TAB_LISTING_H

#include "chassis/proto.h"
#include "google/bigtable/admin/v2/bigtable_table_admin.pb-c.h"
#include "strata/tablet/v1/tablet.pb-c.h"

struct tab_backup_page {
    Strata__Tablet__V1__BackupMeta **backups;
    size_t count;
    ProtobufCBinaryData next_token;
};
/* `page` comes with all backups, and is cut to those that the request asks for. */
struct base_status tab_backup_page_cut(
    struct tab_backup_page *page, const Google__Bigtable__Admin__V2__ListBackupsRequest *request,
    struct base_arena *arena) BASE_MUST_CHECK;

#endif
