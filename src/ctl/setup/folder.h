/*
 * folder.h - replace several private files of one folder.
 *
 * All files are written under temporary names before the first is renamed, so
 * a full disk changes nothing. They belong to the folder's owner, because root
 * installs them for the service's user. Each function that returns an int
 * reports its failure, and returns the exit code.
 */
#ifndef CTL_SETUP_FOLDER_H
#define CTL_SETUP_FOLDER_H

#include "ctl/ctl.h"

#define FOLDER_STAGED ".new" /* the suffix of a file before folder_commit() */
#define FOLDER_OLD ".old"

struct folder {
    const struct ctl *ctl;
    const char *path;  /* borrowed */
    int fd;            /* -1: not open */
    int lock_fd;       /* -1: none */
    struct buf staged; /* names, each with a zero byte */
};

/* Waits while another kula-ctl has the folder's ring file. folder_close()
 * follows in any case. */
int folder_open(struct folder *folder, const struct ctl *ctl, const char *path);
/* Removes the files that were staged but not committed. */
void folder_close(struct folder *folder);
bool folder_has(const struct folder *folder, const char *name);
/* Append a file's contents. Return false if it cannot be read. */
bool folder_read(const struct folder *folder, const char *name,
                 struct buf *out);
int folder_stage(struct folder *folder, const char *name, struct bytes text);
/* The same, and first stage a copy of the present file, if any, as NAME.old. */
int folder_stage_with_old(struct folder *folder, const char *name,
                          struct bytes text);
/* Stage a copy of the file `present`. A symbolic link stays one: the folder's
 * owner must not get a copy of a file that only root can read. */
int folder_stage_as(struct folder *folder, const char *name,
                    const char *present);
/* Rename the staged files, in the order of their staging. */
int folder_commit(struct folder *folder);

#endif
