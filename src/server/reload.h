/*
 * reload.h - read the configuration files again and apply what has changed.
 *
 * The files are compared with their previous contents, not with the running
 * values. A directive that was not edited therefore keeps a value that CONFIG
 * SET or the ring has given it.
 */
#ifndef SERVER_RELOAD_H
#define SERVER_RELOAD_H

#include "base/lock.h"
#include "node/node.h"
#include "server/options.h"

struct reload {
    const struct options *options;    /* borrowed */
    char *directory;                  /* where relative file names start */
    struct lock lock;                 /* guards values */
    struct buf values[SETTING_COUNT]; /* as last read */
};

/* Call it after prepare_defaults, before the directory changes. */
void reload_init(struct reload *reload, const struct options *options,
                 const struct settings *settings);
void reload_deinit(struct reload *reload);
/* On worker 0: apply all changes to directives and users, or none, and log the
 * result. */
void reload_apply(struct reload *reload, struct node *node);
/* CONFIG REWRITE has changed the files. Any thread. */
void reload_note_rewrite(struct reload *reload);

#endif
