// Most tests need a part of the simulation, at least its random numbers.
@_exported public import SimulatedGossip
