/*
 * config_file.h - kula.conf on disk: read, included, written anew.
 *
 * What the text means is config/'s matter. Relative names, of includes too,
 * start at the directory that the process was started in.
 */
#ifndef SYSTEM_SERVER_CONFIG_FILE_H
#define SYSTEM_SERVER_CONFIG_FILE_H

#include "config/settings.h"
#include "system/server/options.h"

enum { CONFIG_FILE_BYTES_MAX = 16 * 1024 * 1024 };

/* A reload reads only regular files, because a pipe could block. */
struct config_reread {
    const char *directory; /* where the process started */
    bool has_met_pipe;     /* a problem is a pipe or standard input */
    bool is_pipe_first;    /* the first problem is */
};

/*
 * Load the files of the command line, with all they include, and then its
 * directives. Return the number of problems; each is a line in `problems`.
 * `reread` is NULL at startup.
 */
uint32_t config_file_load_all(struct settings *settings,
                              const struct options *options,
                              struct config_reread *reread,
                              struct buf *problems);
/*
 * CONFIG REWRITE: replaces the file as a whole, or leaves it as it is. The
 * file's mode stays; a symbolic link stays and its target is replaced.
 * Returns NULL, or Redis's text (static, without "ERR "). NULL or "-" for
 * `path`: there is no file.
 */
const char *config_file_rewrite(const struct settings *settings,
                                const char *path);
/* Replace any file in the same way. On failure errno is set. */
WARN_UNUSED int config_file_replace(const char *path, struct bytes text);

#endif
