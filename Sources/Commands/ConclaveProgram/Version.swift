package let conclaveVersion = "0.7.0-dev"
