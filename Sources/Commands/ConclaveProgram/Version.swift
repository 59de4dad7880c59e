package let conclaveVersion = "0.6.0-dev"
