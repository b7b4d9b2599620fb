/*
 * embedded.h - the files of console/, which the script `embed` compiles in.
 */
#ifndef SYSTEM_ADMIN_EMBEDDED_H
#define SYSTEM_ADMIN_EMBEDDED_H

#include <stddef.h>

struct embedded_file {
    const char *path; /* such as "/index.html"; NULL ends the table */
    const char *type;
    const unsigned char *data;
    size_t size;
};

extern const struct embedded_file embedded_files[];

#endif
