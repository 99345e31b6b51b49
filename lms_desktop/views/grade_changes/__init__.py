"""Previews of actions that change what students see as their grades."""
