/*
 * arguments.h - keep secrets out of the process list. It shows the memory of
 * main()'s arguments, so a program works with a copy and overwrites those.
 */
#ifndef SYSTEM_OS_PROCESS_ARGUMENTS_H
#define SYSTEM_OS_PROCESS_ARGUMENTS_H

#include "base/base.h"

/* The copy ends with NULL. */
char **arguments_copy(int argc, char **argv);
void arguments_free(char **copy);
void arguments_hide(char *secret, size_t size);

#endif
