/*
 * gather.h - one question to every node of the ring: the first node tells who
 * there is, then each is asked by its own address.
 *
 * Nodes that do not answer stay in the list, with the reason.
 */
#ifndef CTL_GATHER_H
#define CTL_GATHER_H

#include "ctl/json.h"
#include "ctl/peer.h"
#include "ctl/value.h"

struct gathered {
    const redisReply *row; /* of the first node's list; borrowed */
    int64_t number;
    char address[CTL_HOST_MAX + 8]; /* host:port of clients */
    bool is_first;                  /* the node that was asked first */
    bool is_published;              /* dial its client-announce-address */
    redisReply *answer;             /* owned; NULL: none */
    int code;                       /* why not */
    char error[CTL_ERROR_MAX];
};

struct gather {
    redisReply *status;      /* KULA.STATUS of the first node; owned */
    struct gathered *nodes;  /* owned; without those that were REMOVED */
    uint32_t count, missing; /* missing: without an answer */
    int code;                /* not CTL_OK: not even the first answered */
    char error[CTL_ERROR_MAX];
};

/* Asks everybody for words[0 .. count-1]; 0 words: nobody but the first. False:
 * code and error say why. gather_deinit follows in any case. */
bool gather_run(struct gather *gather, const struct ctl *ctl, int count,
                const char **words);
void gather_deinit(struct gather *gather);
/* Return true if kula-ctl runs outside the ring's network: it reaches the first
 * node through a forwarded port, and not the others that this node reaches. */
bool gather_is_outside(const struct gather *gather, const struct ctl *ctl);
/* Fill in the nodes from a `status` that the caller has set. */
void gather_list_nodes(struct gather *gather, const struct ctl *ctl);
/* Connect to one node, as peer_open() does. */
bool gather_open(struct peer *peer, const struct ctl *ctl,
                 const struct gathered *node);
/* Ask one node, replacing its previous answer. */
void gather_ask(struct gathered *node, const struct ctl *ctl, int count,
                const char **words);
/* Make this the node that later queries contact first. */
void gather_contact(struct ctl *ctl, const struct gathered *node);
/* Find a node by number, id, node-name, host:port or host; a NULL name means
 * the first node. Reports a usage error and returns NULL unless just one
 * matches.
 */
struct gathered *gather_find(const struct gather *gather, const struct ctl *ctl,
                             const char *name);
/* NULL: no such node. */
const struct gathered *gather_by_number(const struct gather *gather,
                                        int64_t number);
/* A list of node numbers as "1 (127.0.0.1:6379), 2 (...)"; "" if empty. */
void gather_put_numbers(const struct gather *gather, const redisReply *numbers,
                        struct buf *out);

/* ---- for verbs that show every node's answer ---- */

/* Asks everybody and prints what `write` makes of it; returns the exit code:
 * that of `write`, if all have answered. */
int gather_tell(struct ctl *ctl, int count, const char **words,
                int (*write)(const struct ctl *ctl, const struct gather *gather,
                             struct buf *out));
/* The nodes that did not answer, for people. */
void gather_put_missing(const struct gather *gather, struct buf *out);
/* Opens the node's object: who it is, and why it does not answer. */
void gather_json_lead(struct json *json, const struct gathered *node);
/* Write an array of strings as a list for people, or as JSON. */
void gather_put_strings(const redisReply *strings, struct buf *out);
void gather_json_strings(struct json *json, const char *name,
                         const redisReply *strings);

#endif
