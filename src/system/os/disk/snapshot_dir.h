/*
 * snapshot_dir.h - the directories in which log_disk.c keeps snapshots.
 */
#ifndef SYSTEM_OS_DISK_SNAPSHOT_DIR_H
#define SYSTEM_OS_DISK_SNAPSHOT_DIR_H

#include "base/base.h"

#define SNAPSHOT "snapshot"
#define SNAPSHOT_NEW "snapshot.new"
#define SNAPSHOT_OLD "snapshot.old"
/* For a log that exists only to write or load a snapshot. */
#define SNAPSHOT_TEMPORARY "snapshot.tmp"
/* The snapshot that kula-ctl backup is reading. */
#define SNAPSHOT_BACKUP "snapshot.backup"
/* A file in a snapshot that was taken without appendonly. It is empty, or has
 * the time of snapshot_dir_note_single(). */
#define SNAPSHOT_AUTOLOAD "autoload"

/* Return true for one of those directories. */
bool snapshot_dir_is_reserved(const char *name);
/* Return true if there is a snapshot with SNAPSHOT_AUTOLOAD. Puts the previous
 * one back if a crash interrupted its replacement. */
bool snapshot_dir_find_autoload(int data_fd);
/* Record that a single node had no later saved data at that time. */
void snapshot_dir_note_single(int data_fd, uint64_t wall_ms);
/* Return that time, or 0. */
uint64_t snapshot_dir_single_ms(int data_fd);
/* Keep any start from loading the snapshot by itself. */
void snapshot_dir_end_autoload(int data_fd);
/* Return false if the file system refuses a hard link to this existing file. */
bool snapshot_dir_has_links(int data_fd, const char *file);
/* Link the snapshot's log into the directory `name`, which has no log.
 * ERR_SYSTEM: errno. */
WARN_UNUSED int snapshot_dir_link(int data_fd, const char *name);

#endif
