/*
 * routes.h - a cluster client's map: the ports that serve each slot.
 */
#ifndef BENCH_ROUTES_H
#define BENCH_ROUTES_H

#include "keys.h"

#include <stdint.h>

struct routes;

/* Read the file of --routes. Return NULL, with a line on stderr, if it is
 * invalid or omits a slot. Release the result with free(). */
struct routes *routes_read(const char *path, uint32_t port_count);

/* Return the index of a random port among those that serve the request. */
uint32_t routes_draw(const struct routes *routes, uint32_t slot, bool is_write,
                     struct keys *keys);

#endif
