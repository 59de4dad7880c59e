package let conclaveVersion = "0.11.0-dev"
