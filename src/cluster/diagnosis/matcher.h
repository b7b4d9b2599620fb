/*
 * matcher.h - recognise OpenSSL's errors, which reach the status only as text.
 *
 * No other code of the status may search a text; utils/lint/texts checks that.
 */
#ifndef CLUSTER_DIAGNOSIS_MATCHER_H
#define CLUSTER_DIAGNOSIS_MATCHER_H

/* These take the error of a connection, which may quote OpenSSL. */
bool matcher_blames_certificate(const char *error);
bool matcher_is_expiry(const char *error);
bool matcher_is_wrong_host(const char *error);

#endif
