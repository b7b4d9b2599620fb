/*
 * log_pages.h - map and unmap the pages of a commit-log segment.
 */
#ifndef SYSTEM_OS_DISK_LOG_PAGES_H
#define SYSTEM_OS_DISK_LOG_PAGES_H

#include "base/bytes.h"

#include <sys/mman.h>

#ifndef MADV_POPULATE_WRITE /* Linux 5.14; others answer EINVAL */
#define MADV_POPULATE_READ 22
#define MADV_POPULATE_WRITE 23
#endif

/* Read the pages of `part`. Replace unreadable ones by zeros, so that no access
 * raises SIGBUS, and return ERR_SYSTEM if there were any. */
int log_pages_read(struct bytes part);
/* Unmap the pages of `part`. They stay in the page cache. */
void log_pages_release(struct bytes part);

#endif
