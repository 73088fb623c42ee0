using CoreEngine.Model;
using CoreEngine.Model.Guarantees;

namespace CoreEngine.Simulation.Monitoring;

/// <summary>Compares the label of a receipt with what the other monitors verify for it.</summary>
internal static class ReceiptLabels
{
    /// <summary>Only commits are checked for order and permanence, so no other outcome may promise anything.</summary>
    /// <param name="isSigned">Whether the group's members sign what they commit.</param>
    internal static bool IsJustified(in Receipt receipt, bool isSigned)
    {
        Guarantee label = receipt.Guarantee;
        return receipt.Outcome == Outcome.Committed
            ? label.Scope <= Scope.Range && (isSigned || label.Auth.Kind == AuthKind.Unauth)
            : label == Guarantee.Bottom;
    }
}
