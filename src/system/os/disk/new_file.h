/*
 * new_file.h - replace a file, so that a crash leaves the old or the new one.
 *
 * Create a temporary file, fill it, close it and publish it. The steps are
 * separate because callers set an owner, stream the contents, or fill several
 * files before they publish one. small_file_save() does all steps at once.
 * A failure returns -1 or false, and sets errno.
 */
#ifndef SYSTEM_OS_DISK_NEW_FILE_H
#define SYSTEM_OS_DISK_NEW_FILE_H

#include "base/bytes.h"

#include <limits.h>

/* Create a file with mode 0600, in a directory that has one writer. Whatever
 * has that name is removed; a link is never followed. */
int new_file_create(int dir_fd, const char *temporary);
/* The same in any directory: the name is `path` with a random suffix. */
int new_file_create_beside(const char *path, char temporary[PATH_MAX]);
/* Write the bytes at the file's offset, and sync the whole file. */
WARN_UNUSED bool new_file_fill(int fd, struct bytes bytes);
/* Rename, and sync the directory. With AT_FDCWD, the names are paths. */
WARN_UNUSED bool new_file_publish(int dir_fd, const char *temporary,
                                  const char *name);
/* Sync the directory that holds `path`. */
WARN_UNUSED bool new_file_sync_parent(const char *path);

#endif
