"""Problems whose arms spend what does not grow back."""
