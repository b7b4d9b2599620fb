/*
 * reload.h - read the configuration files again and apply what has changed.
 *
 * The files are compared with their previous contents, not with the running
 * values. A directive that was not edited therefore keeps a value that CONFIG
 * SET has given it. A ring-wide value wins over the files, as after a restart.
 */
#ifndef SYSTEM_SERVER_RELOAD_H
#define SYSTEM_SERVER_RELOAD_H

#include "node/node.h"
#include "system/server/limit_guard.h"
#include "system/server/options.h"
#include "system/server/ring_serial.h"

struct reload {
    const struct options *options;  /* borrowed */
    const struct link_ring *link;   /* borrowed */
    const struct settings *running; /* borrowed */
    char *directory;                /* where relative file names start */
    struct file_lines lines;
    struct limit_guard limit;
    struct ring_serial serial;
    int64_t polled_ms;
    struct buf polled_secret;
};

/* Call it after prepare_defaults, before the directory changes. */
void reload_init(struct reload *reload, const struct options *options,
                 const struct link_ring *link, const struct settings *settings);
/* Read what the last run has left in the data directory, before the node is
 * made. `dir_fd` is -1 if nothing is stored. */
void reload_open(struct reload *reload, struct settings *settings, int dir_fd,
                 bool has_peers);
void reload_deinit(struct reload *reload);
/* On worker 0: apply the edits of directives and users that can take effect
 * now, and record why the others cannot. An invalid file changes nothing. */
void reload_apply(struct reload *reload, struct node *node);
/* On worker 0: apply the lines whose hold has ended. Return false if the node
 * must stop, as limit_guard.h says. */
bool reload_tick(struct reload *reload, struct node *node);
/* On worker 0: load a changed ring-secret-file. Kubernetes updates a Secret
 * without a signal, and a restarted pod has only the new one. */
void reload_poll_secret(struct reload *reload, int64_t now_ms);
/* CONFIG REWRITE has changed the files. Any thread. */
void reload_note_rewrite(struct reload *reload);
/* On worker 0: report where the node does not run as its files say. */
void reload_report(struct reload *reload, struct node *node,
                   const struct diagnosis_sink *sink);
/* Append a line for each reason why the node could not return to its ring with
 * the files as they are now. Any thread. */
void reload_check_restart(struct reload *reload, struct buf *problems);

#endif
