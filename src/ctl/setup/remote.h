/*
 * remote.h - run a shell script on another host, through the ssh program, and
 * say why if that fails.
 */
#ifndef CTL_SETUP_REMOTE_H
#define CTL_SETUP_REMOTE_H

#include "base/buf.h"

struct remote_call {
    const char *destination;
    /* Its text, of scripts.h. Before all else that it prints, it writes the
     * line "== kula deploy ==" to each stream that is collected. */
    const char *script;
    const char *arguments; /* words that need no quotes */
    struct bytes input;
    bool shows_errors; /* its standard error is ours, and is not collected */
};

/* Return true for a word that ssh cannot take for an option, and that is safe
 * in a ProxyCommand. */
bool remote_is_destination(const char *word);
/* Append the script's standard output to `out`. Return false if it or ssh has
 * failed, and write the reason to an empty `error`, as one line of printable
 * text. */
bool remote_run(const struct remote_call *call, struct buf *out,
                struct buf *error);
/* Append a host's text as one line, without control characters. */
void remote_put_text(struct bytes text, struct buf *out);

#endif
