/*
 * mapped_file.h - write to shared file mappings without dying of SIGBUS.
 *
 * A store to a mapping raises SIGBUS if the file system cannot back the page.
 * Preallocation does not prevent that on a copy-on-write file system, where
 * overwriting a block needs a new one.
 */
#ifndef SYSTEM_OS_DISK_MAPPED_FILE_H
#define SYSTEM_OS_DISK_MAPPED_FILE_H

#include "base/bytes.h"

/* Install the SIGBUS handler; further calls do nothing. Call it after
 * crash_install(), whose handler receives all other bus errors. */
void mapped_file_init(void);

/* Copy `head` and `body` to consecutive addresses, storing the head last.
 * Return false on a bus error; any part may have been copied. Any thread. */
bool mapped_file_copy(char *to, struct bytes head, struct bytes body);

/* Set the process's callback for bus errors outside mapped_file_copy(), or
 * NULL. It runs in the signal handler and returns true to retry the access. */
void mapped_file_on_fault(bool (*recover)(void *self, const char *address),
                          void *self);

#endif
