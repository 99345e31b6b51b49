"""Home access: students' use of the school from a paired web browser.

The browser reaches the school through the gateway. It keeps a device secret, for which the student's keys are
wrapped in a grant that expires or can be revoked.

Start with `pairing`, which hands that secret to a browser under a one-time code. `devices` manages the grants
and signs in with them. `gateway_client.GatewayClient` is the browser's connection, and `settings` changes the
school's settings.
"""
