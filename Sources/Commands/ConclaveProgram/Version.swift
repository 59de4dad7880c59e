package let conclaveVersion = "0.5.0-dev"
