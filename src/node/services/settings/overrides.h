/*
 * overrides.h - compare a node's configuration files with ring-wide values.
 *
 * The functions run on worker 0 and take the ring lock.
 */
#ifndef NODE_SERVICES_SETTINGS_OVERRIDES_H
#define NODE_SERVICES_SETTINGS_OVERRIDES_H

#include "config/settings.h"

struct diagnosis_sink;
struct node;

/* What the files and the command line say about a directive. */
struct file_value {
    struct buf text;        /* as CONFIG GET shows it; empty if it is derived */
    bool is_named;          /* false: the text is the default */
    bool is_from_arguments; /* the command line overrides a file's value */
};

enum override {
    OVERRIDE_NONE,
    OVERRIDE_ACTIVE, /* a restart would replace the file's value */
    OVERRIDE_SHARED, /* likewise, but a reload sets the ring-wide value */
    OVERRIDE_ENDED,  /* the node still has a ring-wide value that was unset */
};

void overrides_find(struct node *node, enum override out[SETTING_COUNT]);
/* Call after a reload has replaced an ENDED value. */
void overrides_forget(struct node *node, enum setting id);
/* Report each file value that is not in force because of a ring-wide one, and
 * note the ring-wide values that the files lack. */
void overrides_report(struct node *node,
                      const struct file_value files[SETTING_COUNT],
                      const struct diagnosis_sink *sink);

#endif
