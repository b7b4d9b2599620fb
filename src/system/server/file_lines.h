/*
 * file_lines.h - what this node's files say, and why a line is not in force.
 *
 * reload.c records what became of each edit. The status shows that, and the
 * lines that something overrides: the ring, the command line or CONFIG SET.
 */
#ifndef SYSTEM_SERVER_FILE_LINES_H
#define SYSTEM_SERVER_FILE_LINES_H

#include "base/lock.h"
#include "node/services/settings/overrides.h"

/* Every reload tries again to apply a line that is not LINE_APPLIED. */
enum line_state {
    LINE_APPLIED,
    LINE_DEFERRED, /* edited under a ring-wide value, or under a hold */
    LINE_RESTART,
    LINE_REFUSED, /* valid, but the running node cannot take it */
};

struct line_hold {
    char *why;        /* NULL unless it is held */
    bool is_released; /* reload_tick() will apply the line */
};

struct file_lines {
    struct lock lock; /* guards all but `holds`, which belong to worker 0 */
    struct file_value values[SETTING_COUNT]; /* as last read */
    struct buf started[SETTING_COUNT];       /* their texts at the start */
    enum line_state states[SETTING_COUNT];
    char *refusals[SETTING_COUNT]; /* why it is LINE_REFUSED */
    char *rejection;               /* why the last reload failed, or NULL */
    struct line_hold holds[SETTING_COUNT];
    struct buf old_rules; /* pointers from agreed_reload_policies() */
};

void file_lines_init(struct file_lines *lines, const struct settings *files);
void file_lines_deinit(struct file_lines *lines);
/* Replace `out` with a directive's value, in a form that can be compared. */
void file_lines_show(const struct settings *settings, enum setting id,
                     struct buf *out);
/* Store the values of files that were read again. The lock is held. */
void file_lines_remember(struct file_lines *lines,
                         const struct settings *files);
/* Replace one of the owned texts. `text` may be NULL. */
void file_lines_set_text(char **place, const char *text);

/*
 * Keep a valid line out of force because it would harm the ring. Reloads leave
 * the directive alone, and the status warns with the sentences in `why`, which
 * is copied. These functions run on worker 0 or before the workers start, with
 * or without the lock.
 */
void file_lines_hold(struct file_lines *lines, enum setting id,
                     const char *why);
bool file_lines_is_held(const struct file_lines *lines, enum setting id);
/* End a hold, if there is one. With `applies`, the value as last read takes
 * effect within a tick, if its moment is LIVE. Otherwise it waits for the next
 * reload. */
void file_lines_release(struct file_lines *lines, enum setting id,
                        bool applies);

/* Report each line that is not in force. On worker 0, without the lock. */
void file_lines_report(struct file_lines *lines, struct node *node,
                       const struct diagnosis_sink *sink);

#endif
