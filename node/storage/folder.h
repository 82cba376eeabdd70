/* The files of one folder of a data directory, taken together. Blocks. */
#ifndef LOCKSTEP_NODE_STORAGE_FOLDER_H
#define LOCKSTEP_NODE_STORAGE_FOLDER_H

#include "node/storage/disk.h"

/* Remove all files that a node has made, durably. @return 0, also if there is no such folder, or -errno: some may be left. */
int folder_clear(struct disk *disk, const char *folder);
/* Or it is not there. */
bool folder_is_empty(struct disk *disk, const char *folder);

#endif
