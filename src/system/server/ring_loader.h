/*
 * ring_loader.h - check and load a whole ring file. The server and kula-ctl
 * both use it, so they accept the same files.
 */
#ifndef SYSTEM_SERVER_RING_LOADER_H
#define SYSTEM_SERVER_RING_LOADER_H

#include "config/settings.h"
#include "system/os/net/authority.h"

/* Load the directives of `text` into `settings`, and return its CA, which the
 * caller frees. Return NULL after appending lines to `problems`. These start
 * with `name`, and show no secret. */
struct authority *ring_loader_load(struct settings *settings, const char *name,
                                   struct bytes text, struct buf *problems);

#endif
