"""Home access: its settings, pairing, device grants and the browser's connection to the gateway."""
