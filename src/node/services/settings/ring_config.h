/*
 * ring_config.h - ring-wide values for per-node settings (KULA.CONFIG).
 */
#ifndef NODE_SERVICES_SETTINGS_RING_CONFIG_H
#define NODE_SERVICES_SETTINGS_RING_CONFIG_H

#include "config/settings.h"
#include "node/services/settings/pairs.h"

struct ring;

struct ring_config_key {
    char text[64];
};

/* The name of its line. The line's value is "=VALUE", or "-" once unset. */
struct ring_config_key ring_config_key(enum setting id);
/* Return the line with this name, or NULL. */
const struct pair *ring_config_find(const struct pairs *pairs, const char *key);
/* Return the line of a setting that has a ring-wide value, or NULL. */
const struct pair *ring_config_value(const struct pairs *pairs, enum setting id,
                                     struct bytes *value);
/* Return true, once, if the line is the newest that this process has seen. The
 * caller holds the ring lock until the setting has the line's value. */
bool ring_config_claim(struct ring *ring, enum setting id,
                       const struct pair *line);
/* Apply the lines that this process has not applied yet. Call on worker 0
 * without the ring lock. */
void ring_config_apply(struct ring *ring, const struct pairs *pairs);
/* Apply the saved lines, so that the log loads under the ring's memory limit
 * and policy. Call while the node is created. */
void ring_config_recall(struct ring *ring);

#endif
