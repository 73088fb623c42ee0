using System.Collections.Generic;
using System.Linq;
using Microsoft.CodeAnalysis;
using Microsoft.CodeAnalysis.Operations;

namespace CoreEngine.Analyzers;

/// <summary>Applies the rules for commands to a state machine that runs them on every replica.</summary>
internal static class CommandRules
{
    internal static IEnumerable<Finding> Check(CommandCode code)
    {
        var changes = new Changes(code.Project);
        var rejections = new LateRejections(code, changes);
        foreach ((ISymbol owner, IOperation step) in code.Steps)
        {
            Finding At(DiagnosticDescriptor rule, string subject) =>
                new(rule, step.Syntax.GetLocation(), subject, owner.Label());

            if (LocalInputs.RuleFor(step, code) is { } rule && Applies(rule, code) && !Telemetry.IsOnlyUse(step))
            {
                yield return At(rule, step.Symbol()?.Label() ?? step.Text());
            }

            if (changes.Own(step).FirstOrDefault(origin => IsOutsideState(origin, code)) is { } outside)
            {
                yield return At(Rules.OutsideState, outside.Name);
            }

            if (HashOrder.Matters(step, owner, code))
            {
                yield return At(Rules.HashOrder, step.Text());
            }

            if (rejections.ChangeBefore(step, owner) is { } change)
            {
                yield return At(Rules.LateRejection, change);
            }
        }
    }

    private static bool Applies(DiagnosticDescriptor rule, CommandCode code) => rule.Equals(Rules.Culture)
        ? !code.Project.HasInvariantCulture
        : code.Machine.Kind is not MachineKind.Persistent
            || !(rule.Equals(Rules.InputOutput) || rule.Equals(Rules.Concurrency));

    internal static bool IsOutsideState(ISymbol origin, CommandCode code)
    {
        bool isOutside = origin.IsStatic
            ? code.Project.Declares(origin) && origin.Attribute("ThreadStatic") is null
            : code.Machine.Kind is not (MachineKind.Raw or MachineKind.Persistent) && Machine.IsMember(origin);
        return isOutside && !Machine.IsStateProperty(origin) && !IsScratch(origin, code);
    }

    /// <summary>Whether a command always resets a member before it uses it, so that nothing in it needs to last.
    /// </summary>
    private static bool IsScratch(ISymbol member, CommandCode code)
    {
        List<IOperation> uses =
            [.. code.Steps.Select(static step => step.Operation).Where(use => member.Is(use.Symbol()))];
        return uses.Count > 1 && uses[0].Parent is { Parent.Parent.Parent: IMethodBodyOperation } reset
            && (uses[0].IsAssigned() || reset.Symbol()?.Name is "Clear") && reset.UsesOf(member).Count() == 1;
    }
}
