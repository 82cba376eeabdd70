/* The stream of the audit log. A thread writes it, so a slow disk or reader never stalls the loop.
 *
 *   F1  Lines that do not fit the queue, or cannot be written, are counted. The next line that is
 *       queued follows one with their number.
 *   F2  If the file was renamed or removed, the next lines go to a new one. */
#ifndef LOCKSTEP_NODE_BASE_AUDIT_FILE_H
#define LOCKSTEP_NODE_BASE_AUDIT_FILE_H

#include "node/base/logger.h"

enum { AUDIT_QUEUE_BYTES_MAX = 16 * 1024 * 1024 };

struct audit_file;

/* @param path    "" for standard output. Must outlive the result.
 * @param logger  has the format, and hears of lost lines.
 * @return NULL with errno. */
struct audit_file *audit_file_open(const char *path, struct logger *logger);
void audit_file_event(struct audit_file *file, const char *event, const struct logger_field *fields, size_t count);
/* Writes what is queued, for two seconds at most. NULL is fine. */
void audit_file_close(struct audit_file *file);

#endif
