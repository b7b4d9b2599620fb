/*
 * edits.h - apply the directives that a reload finds edited, in a safe order.
 *
 * A directive's moment (config/directives.h) decides what happens to it. The
 * outcome goes to file_lines.h, whose lock the caller holds.
 */
#ifndef SYSTEM_SERVER_EDITS_H
#define SYSTEM_SERVER_EDITS_H

#include "system/server/file_lines.h"

/* Compare `files` with the lines as last read. All arguments are borrowed.
 * With `rotates_secret`, the caller applies the ring secret. */
struct edits *edits_new(struct file_lines *lines, const struct settings *files,
                        struct node *node, bool rotates_secret);
void edits_free(struct edits *edits);
/* Call this first. If the TLS files do not load, it changes nothing, appends a
 * line to `problems` and returns false. */
bool edits_apply_tls(struct edits *edits, struct buf *problems);
/* Apply the rest, as far as possible, and record an event. */
void edits_apply(struct edits *edits);

/* CONFIG REWRITE has written the running values to the files. */
void edits_note_rewrite(struct file_lines *lines, const struct settings *files,
                        const struct settings *running);
/* Apply the lines whose hold has ended. Takes the lock itself. */
void edits_apply_released(struct file_lines *lines, struct node *node);
/* Record "node N `action`: `detail`" in the ring's events. */
void edits_record_event(struct node *node, const char *action,
                        struct bytes detail);

#endif
