#include "routes.h"

#include "wire.h"

#include <errno.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

enum { CHOICES_MAX = 31 };

struct routes {
    struct choices {
        uint8_t count, ports[CHOICES_MAX];
    } slots[2][WIRE_SLOTS]; /* for reads, and for writes */
};

/* Take a space and a number below `limit`. */
static bool
take_number(char **text, unsigned long limit, unsigned long *number)
{
    if ((*text)[0] != ' ' || (*text)[1] < '0' || (*text)[1] > '9') return false;
    *number = strtoul(*text, text, 10);
    return *number < limit;
}

static bool
add_line(struct routes *routes, char *line, uint32_t port_count)
{
    unsigned long first, last, port;
    char *rest = line + 1;

    if ((line[0] != 'r' && line[0] != 'w') ||
        !take_number(&rest, WIRE_SLOTS, &first) ||
        !take_number(&rest, WIRE_SLOTS, &last) || last < first ||
        !take_number(&rest, port_count, &port) ||
        rest[strspn(rest, " \r\n")] != '\0')
        return false;
    for (; first <= last; first++) {
        struct choices *choices = &routes->slots[line[0] == 'w'][first];

        if (choices->count == CHOICES_MAX) return false;
        choices->ports[choices->count++] = (uint8_t)port;
    }
    return true;
}

static bool
parse(struct routes *routes, FILE *file, uint32_t port_count)
{
    char line[80];

    for (unsigned number = 1; fgets(line, sizeof(line), file); number++) {
        if (add_line(routes, line, port_count)) continue;
        (void)fprintf(stderr, "kula-load: route %u is invalid\n", number);
        return false;
    }
    for (unsigned slot = 0; slot < WIRE_SLOTS; slot++) {
        if (routes->slots[0][slot].count && routes->slots[1][slot].count)
            continue;
        (void)fprintf(stderr, "kula-load: slot %u lacks a route\n", slot);
        return false;
    }
    return true;
}

struct routes *
routes_read(const char *path, uint32_t port_count)
{
    FILE *file = fopen(path, "re");
    struct routes *routes = file != NULL ? calloc(1, sizeof(*routes)) : NULL;

    if (routes == NULL) {
        (void)fprintf(stderr, "kula-load: %s: %s\n", path, strerror(errno));
    } else if (!parse(routes, file, port_count)) {
        free(routes);
        routes = NULL;
    }
    if (file != NULL) (void)fclose(file);
    return routes;
}

uint32_t
routes_draw(const struct routes *routes, uint32_t slot, bool is_write,
            struct keys *keys)
{
    const struct choices *choices = &routes->slots[is_write][slot];

    return choices->ports[keys_random(keys, choices->count)];
}
