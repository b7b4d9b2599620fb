/*
 * ring_edit.h - change the secrets in the ring file of a folder, for rekey and
 * adduser. Each change raises the file's serial.
 */
#ifndef CTL_SETUP_RING_EDIT_H
#define CTL_SETUP_RING_EDIT_H

#include "ctl/setup/directive.h"
#include "ctl/setup/folder.h"
#include "ctl/setup/ring_copy.h"

#include <limits.h>

struct ring_edit {
    char *folder_path;   /* owned */
    char path[PATH_MAX]; /* of the ring file */
    struct folder folder;
    struct ring_copy ring;
    struct buf text; /* of the new ring file */
};

/* An editor appends the lines that replace `line`, or returns false. */
typedef bool ring_editor(void *self, const struct directive *line,
                         struct buf *out);

/* Lock the folder, and read its ring file into a zeroed `edit`. Reports a
 * failure, and returns the exit code. ring_edit_close() follows in any case. */
int ring_edit_open(struct ring_edit *edit, const struct ctl *ctl,
                   const char *folder);
void ring_edit_close(struct ring_edit *edit);
/* Return the directives of the present file. */
struct bytes ring_edit_text(const struct ring_edit *edit);
/* Write the directives of the new file. Return how many the editor replaced. */
uint32_t ring_edit_lines(struct ring_edit *edit, ring_editor *editor,
                         void *self);
/* Append the CA to them, and return the new file. */
struct bytes ring_edit_end(struct ring_edit *edit);
/* Append the steps that bring the folder's files to the nodes. */
void ring_edit_put_deploy(const struct ring_edit *edit, bool restarts,
                          struct buf *steps);
/* Append the steps that end a rotation. */
void ring_edit_put_finish(const struct ring_edit *edit, struct buf *steps);

bool ring_edit_can_have_file(const char *user);
/* Return the name of the user's password file, with `suffix` appended. */
const char *ring_edit_file_of(struct bytes user, const char *suffix,
                              char out[PATH_MAX]);

#endif
