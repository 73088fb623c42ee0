using System.Collections.Generic;
using System.Linq;
using Microsoft.CodeAnalysis;
using Microsoft.CodeAnalysis.Operations;

namespace CoreEngine.Analyzers;

/// <summary>Finds a change of in-memory state that a later rejection would leave in place.</summary>
/// <remarks>A change under a condition of its own does not count, because that condition may exclude the rejection.
/// </remarks>
internal sealed class LateRejections(CommandCode code, Changes changes)
{
    private readonly HashSet<IOperation> _rejections = RejectionsIn(code);

    /// <returns>The text of what was changed, or null if the step is no late rejection.</returns>
    internal string? ChangeBefore(IOperation step, ISymbol owner)
    {
        if (!_rejections.Contains(step) || IsRepeated(step))
        {
            return null;
        }

        List<IOperation> found =
        [
            .. from statement in step.Ancestors().Prepend(step).TakeWhile(static each => !each.IsFunction())
               let change = MayRunBefore(statement).SelectMany(Unconditional)
                   .FirstOrDefault(each => ChangesState(each, owner))
               where change is not null
               select change,
        ];

        // A second change beside the throw statement probably undoes the first.
        bool isUndone = found.Count > 1 && step is IThrowOperation && found[0].Ancestors().Contains(step.Parent);
        return found.Count == 0 || isUndone
            ? null
            : (Changes.TargetsOf(found[0]).FirstOrDefault() ?? found[0]).Text();
    }

    /// <summary>The throw expressions that reject the command, and the calls that lead to them.</summary>
    private static HashSet<IOperation> RejectionsIn(CommandCode code)
    {
        HashSet<IOperation> found = [];
        var pending = new Stack<IOperation>(
            from step in code.Steps
            where code.Machine.Kind is MachineKind.Typed or MachineKind.Outbox
            where (step.Operation as IThrowOperation)?.Exception.WithoutConversions()?.Type
                .Extends("CoreEngine.CommandRejectedException") is true
            select step.Operation);
        while (pending.Count > 0)
        {
            IOperation step = pending.Pop();
            bool isCaught = step.Ancestors().Any(static each =>
                each is IBlockOperation { Parent: ITryOperation { Catches.Length: > 0 } });
            if (!isCaught && found.Add(step))
            {
                code.CallersOf(code.OwnerOf(step)).ToList().ForEach(pending.Push);
            }
        }

        return found;
    }

    /// <summary>The same call has already passed its checks.</summary>
    private static bool IsRepeated(IOperation step) => step is not IThrowOperation && step.Root().UsesOf(step.Symbol())
        .Any(other => other.Syntax.SpanStart < step.Syntax.SpanStart && other.Text() == step.Text());

    private IEnumerable<IOperation> MayRunBefore(IOperation statement) => statement.Parent switch
    {
        // The whole body of a loop ran for the previous item.
        ILoopOperation loop when loop.Body == statement && !IsValidated(loop)
            && statement.ChildOperations.LastOrDefault()
                is not (IReturnOperation or IBranchOperation or IThrowOperation) => [statement],
        IBlockOperation or ISwitchCaseOperation => Preceding(statement),
        _ => [],
    };

    private static IEnumerable<IOperation> Preceding(IOperation statement) =>
        statement.Parent!.ChildOperations.TakeWhile(each => each != statement);

    /// <summary>An earlier statement has checked the same items, so the checks in the loop probably pass.</summary>
    private bool IsValidated(ILoopOperation loop) => loop is IForEachLoopOperation { Collection: var items }
        && Preceding(loop).Any(earlier =>
            earlier.Text().Contains(items.Text()) && earlier.Descendants().Any(_rejections.Contains));

    private static IEnumerable<IOperation> Unconditional(IOperation operation) => operation switch
    {
        // After "if (!items.Remove(item)) throw", the item is gone.
        IConditionalOperation { Condition: IUnaryOperation { Operand: IInvocationOperation call } } test
            when (test.WhenTrue.ChildOperations.LastOrDefault() as IThrowOperation ?? test.WhenTrue) is IThrowOperation
            => [call],
        IConditionalOperation or ISwitchOperation or ISwitchExpressionOperation or ICatchClauseOperation
            or IAnonymousFunctionOperation or ILocalFunctionOperation or ICaseClauseOperation => [],

        // The result may say that nothing was changed.
        IInvocationOperation { Parent: not IExpressionStatementOperation, TargetMethod.Name: not ("Dequeue" or "Pop") }
            => [],
        _ => operation.ChildOperations.SelectMany(Unconditional).Append(operation),
    };

    private bool ChangesState(IOperation operation, ISymbol owner)
    {
        // An outbox undoes an assignment to State, which may also be all that a called method does.
        IEnumerable<ISymbol> changed = !code.Machine.UndoesAssignments ? changes.All(operation)
            : AssignsState(operation) ? []
            : changes.Own(operation);
        return changed.Any(origin => code.IsState(origin, owner));
    }

    private static bool AssignsState(IOperation operation) =>
        !operation.IsInvocation()
        && Changes.TargetsOf(operation).Any(static target => Machine.IsStateProperty(target.Symbol()));
}
