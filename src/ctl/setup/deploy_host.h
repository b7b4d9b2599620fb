/*
 * deploy_host.h - the steps that deploy takes on one host.
 *
 * Each runs the host's own kula-ctl, which logs in with the host's ring file.
 * So they work after a rekey, when the new file cannot log in yet. The host's
 * part is deploy_host.sh. After a failure, `error` says why.
 */
#ifndef CTL_SETUP_DEPLOY_HOST_H
#define CTL_SETUP_DEPLOY_HOST_H

#include "ctl/setup/ring_copy.h"

#include <jansson.h>

struct deploy_host {
    char destination[CTL_HOST_MAX]; /* for ssh */
    struct ring_copy installed;
    /* The rows of `nodes --json`, as its node sees them; owned, or NULL. */
    json_t *nodes;
    struct buf silence; /* why its node has not listed them, if known */
    struct buf error;
    bool is_target, has_loaded, is_restarted;
};

void deploy_host_deinit(struct deploy_host *host);
/* Fetch the installed file, and `nodes` if the node answers. */
void deploy_host_inspect(struct deploy_host *host);
/* Install `ring`, and wait until the node has loaded it. Append the warnings of
 * `join` to `warnings`. */
void deploy_host_install(struct deploy_host *host, const struct ring_copy *ring,
                         struct buf *warnings);
/* Restart the node, and wait until the ring is healthy. Unless an outage is
 * accepted, first wait for the permit to stop. */
void deploy_host_restart(struct deploy_host *host, int64_t wait_s,
                         bool is_outage);
/* Return what the host's `kula-ctl VERB --json` prints, which the caller
 * releases, or NULL. */
json_t *deploy_host_ask(const struct deploy_host *host, const char *verb);

/* Return the row of the host's own node, or NULL. */
const json_t *deploy_host_self(const struct deploy_host *host);
/* Return a row's field, or "". */
const char *deploy_host_field(const json_t *row, const char *name);

#endif
