/*
 * inside.h - what the files of the Sentinel protocol share.
 */
#ifndef NODE_SERVICES_SENTINEL_INSIDE_H
#define NODE_SERVICES_SENTINEL_INSIDE_H

#include "node/services/sentinel/sentinel.h"

enum { SUBSCRIPTIONS_MAX = 64 };

struct subscription {
    bool is_pattern;
    uint8_t size;
    char name[ROSTER_NAME_BYTES];
};

struct sentinel_client {
    bool has_password;                  /* it has given sentinel-requirepass */
    struct node_address master;         /* as last told; port 0: none */
    struct subscription *subscriptions; /* owned array */
    uint32_t subscription_count;
};

static inline bool
sentinel_is_tls(const struct settings *settings)
{
    return settings_int(settings, SETTING_TLS_PORT) != 0;
}

/* ---- masters.c ---- */

/* Append the configured master names, each followed by a space. If `directory`
 * is not NULL, add those that clients have asked for. None appears twice. */
void masters_names(const struct settings *settings, struct directory *directory,
                   struct buf *names);
/* The port is 0 if no node takes clients. */
struct node_address masters_address(const struct client *client,
                                    const struct settings *settings,
                                    struct directory *directory);
void masters_run(struct cmd_call *call, struct directory *directory);
/* Append the Sentinel section of INFO. */
void masters_info(struct cmd_call *call, struct directory *directory,
                  struct buf *out);

/* ---- subscriptions.c; both also serve the commands for patterns ---- */

void subscriptions_add(struct cmd_call *call, struct directory *directory);
void subscriptions_remove(struct cmd_call *call, struct directory *directory);

#endif
