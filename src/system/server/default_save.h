/*
 * default_save.h - Redis's default save rules, for a node that has loaded
 * dump.rdb and has no save directive.
 *
 * They end when the node gets a peer. Unlike configured rules, they do not turn
 * on the commit log: if only this node had one, a restart of the whole ring
 * could bring back deleted keys.
 */
#ifndef SYSTEM_SERVER_DEFAULT_SAVE_H
#define SYSTEM_SERVER_DEFAULT_SAVE_H

#include "node/node.h"

struct diagnosis_sink;

enum default_save { DEFAULT_SAVE_NONE, DEFAULT_SAVE_ALONE, DEFAULT_SAVE_ENDED };

/* Call after rdb_load_begin(), before the workers run. */
enum default_save default_save_begin(struct settings *settings, int dir_fd);
/* These two run on worker 0. The report also notes a node that keeps nothing
 * on disk although nobody has chosen that. */
void default_save_tick(enum default_save *state, struct node *node, int dir_fd);
void default_save_report(enum default_save state,
                         const struct settings *settings,
                         const struct diagnosis_sink *sink);

#endif
