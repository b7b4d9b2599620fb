/* Count the process's memory mappings, of which Linux allows only 65,530. */
#ifndef SUPPORT_MAPPINGS_H
#define SUPPORT_MAPPINGS_H

#include "base/base.h"

#include <stdio.h>

static inline uint32_t
mappings_count(void)
{
    FILE *file = fopen("/proc/self/maps", "r");
    uint32_t count = 0;

    ASSERT(file != NULL);
    for (int c; (c = fgetc(file)) != EOF;)
        count += c == '\n';
    (void)fclose(file);
    return count;
}

#endif
