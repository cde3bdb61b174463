/**
 * The limits of a list of overlays, and how the controller hands one to the worker.
 */

/** Enough for more than three months of daily backups. */
export const MAX_OVERLAYS = 100;

/** The longest value of the overlays annotation, in bytes. */
export const MAX_OVERLAY_LIST_LENGTH = 16 * 1024;

/**
 * Appended to the source kind in IMPORTER_SOURCE. An older worker that does not know overlays then fails on an unknown
 * source, instead of importing the base alone.
 */
export const OVERLAYS_SUFFIX = "+overlays";
