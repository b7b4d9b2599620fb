/*
 * remote.h - run a shell script as root on another host, through the ssh
 * program. It uses sudo if ssh logs in as another user.
 */
#ifndef CTL_SETUP_REMOTE_H
#define CTL_SETUP_REMOTE_H

#include "base/buf.h"

struct remote_call {
    const char *destination;
    /* For sh -e. Any login shell passes it on unchanged, as long as it has no
     * single quote, backslash, newline or exclamation mark. */
    const char *script;
    struct bytes input;
    bool shows_errors; /* its standard error is ours, and is not collected */
};

/* Return true for a word that ssh cannot take for an option, and that is safe
 * in a ProxyCommand. */
bool remote_is_destination(const char *word);
/* Append the script's standard output to `out`. Return false if it or ssh has
 * failed, and append the reason to `error`, as one line of printable text. */
bool remote_run(const struct remote_call *call, struct buf *out,
                struct buf *error);
/* Append a host's text as one line, without control characters. */
void remote_put_text(struct bytes text, struct buf *out);

#endif
