#include "system/os/process/arguments.h"

#include "base/memory.h"

#include <string.h>

char **
arguments_copy(int argc, char **argv)
{
    char **copy = mem_must_zero(((size_t)argc + 1) * sizeof(*copy));

    for (int i = 0; i < argc; i++)
        copy[i] = mem_must_text(argv[i], strlen(argv[i]));
    return copy;
}

void
arguments_free(char **copy)
{
    for (char **at = copy; *at != NULL; at++)
        mem_free(*at);
    mem_free(copy);
}

/* Volatile, because the program itself never reads them again. */
void
arguments_hide(char *secret, size_t size)
{
    volatile char *shown = secret;

    while (size > 0)
        shown[--size] = '*';
}
