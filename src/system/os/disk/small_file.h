/*
 * small_file.h - files that are written as a whole: after a crash there is the
 * new one or the old one, never a piece.
 */
#ifndef SYSTEM_OS_DISK_SMALL_FILE_H
#define SYSTEM_OS_DISK_SMALL_FILE_H

#include "base/buf.h"
#include "base/bytes.h"

enum { SMALL_FILE_WHY = 256, SMALL_FILE_NAME_MAX = 64 };

/* Replaces file `name` of the directory, durably before it returns (mode
 * 0600). ERR_SYSTEM: `why` says which step failed; the old one is as it was. */
WARN_UNUSED int small_file_save(int dir_fd, const char *name,
                                struct bytes bytes, char why[SMALL_FILE_WHY]);
/* Writes over a file of the same size, without needing any room: where the disk
 * has none for a new one. Disks write only a sector of 512 bytes whole, so
 * a larger file must be valid with any mix of old and new sectors. */
WARN_UNUSED int small_file_overwrite(int dir_fd, const char *name,
                                     struct bytes bytes,
                                     char why[SMALL_FILE_WHY]);
/* Appends the contents to `out`. ERR_UNKNOWN: there is no such file;
 * ERR_LIMIT: it has more than `most` bytes; ERR_SYSTEM: `why` and errno. */
WARN_UNUSED int small_file_load(int dir_fd, const char *name, size_t most,
                                struct buf *out, char why[SMALL_FILE_WHY]);
/* The same for an open file, from its offset on. Every failure sets errno. */
WARN_UNUSED int small_file_read(int fd, size_t most, struct buf *out);
/* Read the beginning of a file as text, in one call, as /proc needs it. */
bool small_file_peek(const char *path, char *out, size_t room);

#endif
