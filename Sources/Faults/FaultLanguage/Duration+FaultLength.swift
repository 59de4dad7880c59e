extension Duration {
    /// Between zero and a day, the longest time in a plan. Random plans are drawn in advance, so they must end.
    package var asFaultLength: Duration { max(.zero, min(self, .seconds(86_400))) }
}
