/*
 * backup_files.h - the snapshot that `kula-ctl backup` reads
 * (backup/backup.h).
 */
#ifndef SERVER_BACKUP_FILES_H
#define SERVER_BACKUP_FILES_H

#include "backup/backup.h"

/* Their `self` is a struct log_setup. */
extern const struct backup_files backup_files;

#endif
