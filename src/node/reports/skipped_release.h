/*
 * skipped_release.h - tell an operator who has skipped a release.
 *
 * Only neighbouring releases are tested together. Others usually work, so this
 * is a note. The newer node reports it, because only it knows both releases.
 */
#ifndef NODE_REPORTS_SKIPPED_RELEASE_H
#define NODE_REPORTS_SKIPPED_RELEASE_H

struct diagnosis_sink;
struct worker;

void skipped_release_check(struct worker *worker,
                           const struct diagnosis_sink *sink);

#endif
