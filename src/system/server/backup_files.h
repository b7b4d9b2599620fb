/*
 * backup_files.h - the snapshot that `kula-ctl backup` reads
 * (backup/backup.h).
 */
#ifndef SYSTEM_SERVER_BACKUP_FILES_H
#define SYSTEM_SERVER_BACKUP_FILES_H

#include "node/services/backup/backup.h"

/* Their `self` is a struct log_setup. */
extern const struct backup_files backup_files;

#endif
