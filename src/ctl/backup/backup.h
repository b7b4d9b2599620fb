/*
 * backup.h - the format of a backup: one RDB file, with these AUX fields.
 *
 *     kula-backup   the Unix milliseconds of its moment
 *     kula-user     a user's name, a space and its rules; one for each user
 *     kula-rule     "prefix POLICY NAME" or "database POLICY INDEX"; one for
 *                   each eviction rule. Also
 *                   "compression yes|no PREFIX".
 *     kula-setting  "option OPTION VALUE PREFIX" for each other option of a
 *                   prefix, or "setting VALUE NAME" for each consistency
 *                   setting that is not the default
 *     kula-index    the arguments of FT.CREATE (migrate/index_command.h); one
 *                   for each search index
 */
#ifndef CTL_BACKUP_BACKUP_H
#define CTL_BACKUP_BACKUP_H

#include "ctl/migrate/failure.h"
#include "storage/rdb/format.h"
#include "storage/rdb/item.h"

#define BACKUP_FILE "backup.rdb"
#define BACKUP_AUX_TIME RDB_AUX_BACKUP
#define BACKUP_AUX_USER "kula-user"
#define BACKUP_AUX_RULE "kula-rule"
#define BACKUP_AUX_SETTING "kula-setting"
#define BACKUP_AUX_INDEX RDB_AUX_INDEX

/* Visit the ring's keys as of one moment, for an export. AUX items come first,
 * among them the search indexes. `directory` takes the work files. Returns
 * false after setting the failure, which the visitor may have done. */
bool backup_read_keys(const struct ctl *ctl, const char *directory,
                      rdb_visitor *visit, void *context,
                      struct failure *failure);

#endif
