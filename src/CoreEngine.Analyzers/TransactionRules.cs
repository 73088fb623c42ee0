using System.Collections.Generic;
using System.Linq;
using Microsoft.CodeAnalysis;
using Microsoft.CodeAnalysis.Operations;

namespace CoreEngine.Analyzers;

/// <summary>Checks a transactional class. Its code may read anything, and each query has its own copies.</summary>
/// <remarks>A finding is a warning unless the code is certain to fail.</remarks>
internal static class TransactionRules
{
    internal static IEnumerable<Finding> Check(CommandCode code) => CheckCommands(code)
        .Concat(code.Machine.Queries.SelectMany(query => CheckQuery(code.Project, code.Project.BodyOf(query))))
        .Concat(IdentityRules.FindCaptures(code).Select(it => new Finding(
            Rules.StaleCapture, it.Operation.Syntax.GetLocation(), it.Operation.Text(), it.Owner.Label())
        {
            IsCertain = CommandsChange(((IAssignmentOperation)it.Operation).Value, code),
        }))
        .Concat(IdentityRules.FindComparedCopies(code).Select(static it => new Finding(
            Rules.ComparedCopy, it.Operation.Syntax.GetLocation(), it.Operation.Text(), it.Owner.Label())
        {
            IsCertain = true,
        }));

    /// <summary>A method that commands share may change a table only for them, so a call of it is no error.</summary>
    internal static IEnumerable<Finding> CheckQuery(Project project, IOperation? query)
    {
        var changes = new Changes(project, onlyTables: true);
        return
            from step in query.DescendantsAndSelf()
            let table = changes.All(step).FirstOrDefault(Machine.IsStateProperty)
            where table is not null
            select new Finding(Rules.QueryChangesTable, step.Syntax.GetLocation(), table.Label())
            {
                IsCertain = Changes.TargetsOf(step).Any(),
            };
    }

    private static IEnumerable<Finding> CheckCommands(CommandCode code)
    {
        var changes = new Changes(code.Project);
        foreach ((ISymbol owner, IOperation step) in code.Steps)
        {
            if (OutsideWrites.RuleFor(step) is { } rule)
            {
                yield return new(rule, step.Syntax.GetLocation(), step.Symbol()!.Label(), owner.Label());
            }

            if (changes.Own(step).FirstOrDefault(origin => CommandRules.IsOutsideState(origin, code)) is { } outside
                && !FillsCache(step))
            {
                yield return new(Rules.OutsideTransaction, step.Syntax.GetLocation(), outside.Name, owner.Label())
                {
                    IsCertain = Assigns(step, outside) && QueriesOnlyRead(outside, code),
                };
            }
        }
    }

    /// <summary>Whether it changes the member or its items directly, and not inside a service.</summary>
    private static bool Assigns(IOperation step, ISymbol member) => Changes.TargetsOf(step).Any(target =>
        member.Is(target.Symbol()) || (target.Symbol() is null or IPropertySymbol { IsIndexer: true }
            && member.Is(target.Receiver().Symbol())));

    /// <summary>A query then answers differently on each replica. A member that queries fill too is a cache.</summary>
    private static bool QueriesOnlyRead(ISymbol member, CommandCode code)
    {
        HashSet<IOperation> seen = [];
        IOperation[] steps = [.. code.Machine.Queries.Select(code.Project.BodyOf).SelectMany(Reach)];
        return steps.Any(it => member.Is(it.Symbol()) && it.Parent is not INameOfOperation)
            && !steps.Any(it => Assigns(it, member) || (member.Is(it.Symbol())
                && it.Parent is IArgumentOperation { Parameter.RefKind: RefKind.Ref or RefKind.Out }));

        IEnumerable<IOperation> Reach(IOperation? body) => body is null || !seen.Add(body) ? []
            : body.DescendantsAndSelf().SelectMany(step => Reach(code.Project.CodeOf(step)).Prepend(step));
    }

    /// <summary>Whether a command changes a stored field whose whole object the value is built around.</summary>
    private static bool CommandsChange(IOperation value, CommandCode code)
    {
        var changes = new Changes(code.Project);
        return code.Steps.SelectMany(step => changes.Own(step.Operation)).Where(Machine.IsStateProperty)
            .Any(field => value.UsesOf(field).Any(static it => it.Parent is IArgumentOperation && !it.Type.IsTable()));
    }

    /// <summary>Recognizes <c>GetOrAdd</c>, and an item that is stored after a search for its value.</summary>
    private static bool FillsCache(IOperation step) => step.Symbol()?.Name is "GetOrAdd"
        || (Changes.TargetsOf(step).FirstOrDefault() is { } target
            && (step.IsInvocation() ? target : target.Receiver()).Symbol() is { } cache
            && step.Ancestors().OfType<IConditionalOperation>().Any(choice => choice.Condition.DescendantsAndSelf()
                .Any(it => it.Symbol()?.Name is "TryGetValue" && cache.Is(it.Receiver().Symbol()))));
}
