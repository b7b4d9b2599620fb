/*
 * backup.h - the format of a backup: one RDB file, with these AUX fields.
 *
 *     kula-backup   the Unix milliseconds of its moment
 *     kula-user     a user's name, a space and its rules; one for each user
 *     kula-rule     "prefix POLICY NAME" or "database POLICY INDEX"; one for
 *                   each eviction rule. Also
 *                   "compression yes|no PREFIX".
 *     kula-index    the arguments of FT.CREATE (migrate/index_command.h); one
 *                   for each search index
 */
#ifndef CTL_BACKUP_BACKUP_H
#define CTL_BACKUP_BACKUP_H

#include "storage/rdb/format.h"

#define BACKUP_FILE "backup.rdb"
#define BACKUP_AUX_TIME RDB_AUX_BACKUP
#define BACKUP_AUX_USER "kula-user"
#define BACKUP_AUX_RULE "kula-rule"
#define BACKUP_AUX_INDEX RDB_AUX_INDEX

#endif
