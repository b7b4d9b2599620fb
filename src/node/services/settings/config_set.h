/*
 * config_set.h - per-node settings that a plain CONFIG SET changes everywhere.
 *
 * The value becomes a line of ring_config.h, which spreads by gossip. It
 * is also sent as TOPIC_SETTING, and the reply waits.
 */
#ifndef NODE_SERVICES_SETTINGS_CONFIG_SET_H
#define NODE_SERVICES_SETTINGS_CONFIG_SET_H

#include "config/settings.h"

struct cmd_call;
struct worker;

/* Call after CONFIG SET has changed a setting, whichever it is. */
void config_set_share(struct cmd_call *call, enum setting id);
void config_set_adopt(struct worker *worker, struct bytes line);

#endif
