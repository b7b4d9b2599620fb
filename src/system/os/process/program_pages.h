/*
 * program_pages.h - how much of the program and its libraries is resident.
 *
 * The kernel's totals mix these pages with those of a mapped commit log, and
 * smaps would walk the whole heap.
 */
#ifndef SYSTEM_OS_PROCESS_PROGRAM_PAGES_H
#define SYSTEM_OS_PROCESS_PROGRAM_PAGES_H

#include "base/base.h"

/* Return 0 if the kernel does not say. It takes some hundred microseconds. */
uint64_t program_pages_bytes(void);

#endif
