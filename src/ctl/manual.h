/*
 * manual.h - help text, made from the manual page utils/kula-ctl.1.
 *
 * The build turns the page into manual_lines, and resolves the escapes \-, \(aq
 * and those of fonts. The sections that help shows may use only those, and:
 *
 *     .SS        a group of verbs
 *     .TP .B     an entry: a form of a verb, or an option
 *     .RS .RE    around a verb's options. Other options of its form are
 *                looked up in the section CHANGES.
 *     .IP        a further paragraph
 *     .EX .EE    around examples
 */
#ifndef CTL_MANUAL_H
#define CTL_MANUAL_H

#include "base/buf.h"

extern const char *const manual_lines[]; /* ends with NULL */

/* List the verbs in their groups, with their summaries. */
void manual_put_verbs(struct buf *out);
/* Explain each form of the verb, with its options and examples. */
void manual_put_verb(const char *verb, struct buf *out);
/* Write the verb's forms, and a zero byte. */
void manual_put_forms(const char *verb, const char *separator, struct buf *out);
/* Write the entries of a section. */
void manual_put_section(const char *name, struct buf *out);

#endif
