/*
 * mistakes.h - find mistakes in how this node is set up: in its settings,
 * seeds, ports, secret, certificate and announced addresses.
 *
 * Unlike diagnosis/, this needs no map, so it also explains a ring that cannot
 * form. Each finding is logged when it appears.
 */
#ifndef NODE_REPORTS_MISTAKES_H
#define NODE_REPORTS_MISTAKES_H

#include "base/base.h"

struct buf;
struct diagnosis_sink;
struct node;
struct reload;
struct settings;

/* What only the server can tell. */
struct mistakes_host {
    bool is_bus_local; /* the bus listens only on loopback */
    /* Return true if clients would reject the certificate for this host. */
    bool (*certificate_misses)(void *self, const char *host);
    /* Or NULL. Warns of names that the node could not sign. */
    void (*report_certificate)(void *self, const struct diagnosis_sink *sink);
    void *self;
    /* About the configuration files; see server/reload.h. */
    void (*report_files)(struct reload *files, struct node *node,
                         const struct diagnosis_sink *sink);
    void (*check_files)(struct reload *files, struct buf *problems);
    struct reload *files; /* NULL: the node has none */
};

/* The node keeps the result of mistakes_start(), or NULL (node/api.c). */
struct mistakes *node_mistakes(const struct node *node);
void node_set_mistakes(struct node *node, struct mistakes *mistakes);

/* Before the workers start. The host is copied. Release the result with
 * mem_free() after the node. */
struct mistakes *mistakes_start(struct node *node,
                                const struct mistakes_host *host);
/* Log the settings that contradict each other. For --check-config. */
void mistakes_warn(const struct settings *settings);
/* On worker 0: the Unix time at which a certificate that is due for renewal
 * expires, or 0 if none is due. */
void mistakes_note_near_expiry(struct node *node, int64_t end_s);
/* On worker 0, in each tick. */
void mistakes_tick(struct node *node);
/* Report what the last tick found. Any thread. */
void mistakes_report(const struct node *node,
                     const struct diagnosis_sink *sink);
/* Append a line for each reason why the node could not return from a restart.
 * The server reads its files for this. Any thread. */
void mistakes_check_files(const struct node *node, struct buf *problems);

#endif
