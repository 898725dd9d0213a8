// Everything that reads the store also uses the model.
@_exported public import StellarPlanning
