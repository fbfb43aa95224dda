"""Problems whose action is a list of several arms."""
