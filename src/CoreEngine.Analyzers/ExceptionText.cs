using System.Collections.Generic;
using System.Linq;
using Microsoft.CodeAnalysis;
using Microsoft.CodeAnalysis.Operations;

namespace CoreEngine.Analyzers;

/// <summary>Follows a text through guards, helpers and local variables, to see if it only explains an exception.
/// </summary>
internal sealed class ExceptionText(CommandCode code)
{
    /// <summary>The answer for each value. A recursive call finds false.</summary>
    private readonly Dictionary<IOperation, bool> _known = [];

    internal bool IsOnlyUse(IOperation value)
    {
        if (!_known.TryGetValue(value, out bool isOnly))
        {
            _known[value] = false;
            _known[value] = isOnly = value.Ancestors().Any(IsSink) || IsPassedOn(value);
        }

        return isOnly;
    }

    private static bool IsSink(IOperation operation) => operation is IThrowOperation || Telemetry.IsCall(operation)
        || (operation is IObjectCreationOperation && operation.Type.Extends("System.Exception"));

    private static bool IsTextPart(IOperation whole, IOperation part) => whole switch
    {
        IConversionOperation or IDelegateCreationOperation or IInterpolationOperation or IInterpolatedStringOperation
            or ICoalesceOperation or IBinaryOperation { Type.SpecialType: SpecialType.System_String } => true,
        IConditionalOperation choice => choice.Condition != part,
        IInvocationOperation call => call.TargetMethod.MethodKind is MethodKind.DelegateInvoke || BuildsText(call),
        _ => false,
    };

    private static bool BuildsText(IOperation call) =>
        call.Type?.SpecialType is SpecialType.System_String && call.Symbol().IsIn("System.String");

    private bool IsPassedOn(IOperation value) => value.Parent switch
    {
        null => false,
        IArgumentOperation { Parent: { } call } argument =>
            BuildsText(call) ? IsOnlyUse(call) : IsMessageOf(call, argument.Parameter),
        IReturnOperation exit => exit.Ancestors().FirstOrDefault(Operations.IsFunction) switch
        {
            IAnonymousFunctionOperation lambda => IsOnlyUse(lambda),
            ILocalFunctionOperation local => AreOnlyUses(exit.Root().UsesOf(local.Symbol)),
            _ => code.Contains(exit) && AreOnlyUses(code.CallersOf(code.OwnerOf(exit))),
        },
        _ when value.StoredIn() is ILocalSymbol { IsRef: false } local => AreOnlyUses(value.Root().UsesOf(local)),
        var whole => IsTextPart(whole, value) && IsOnlyUse(whole),
    };

    /// <summary>A guard without source must say by an attribute that it throws.</summary>
    private bool IsMessageOf(IOperation call, IParameterSymbol? parameter) =>
        call.Symbol() is IMethodSymbol { IsVirtual: false, IsOverride: false } guard
        && (code.Project.CodeOf(call) is { } body
            ? AreOnlyUses(body.UsesOf(parameter))
            : parameter?.Type.SpecialType is SpecialType.System_String && (guard.Attribute("DoesNotReturn") is not null
                || guard.Parameters.Any(static it => it.Attribute("DoesNotReturnIf") is not null)));

    private bool AreOnlyUses(IEnumerable<IOperation> uses) =>
        uses.Where(static it => !it.IsAssigned()).ToList() is { Count: > 0 } reads && reads.All(IsOnlyUse);
}
