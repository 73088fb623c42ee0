using System.Collections.Generic;
using System.Linq;
using Microsoft.CodeAnalysis;
using Microsoft.CodeAnalysis.Operations;

namespace CoreEngine.Analyzers;

/// <summary>Traces an expression to the object that it is a part of.</summary>
/// <remarks>An origin is the State property, a state machine's member, a static member, a parameter, or a type, which
/// stands for <c>this</c>. It is null for a new object, and in doubt.</remarks>
internal sealed class Origins(Project project)
{
    private const int DepthMax = 24;

    /// <summary>Library methods that return their receiver's own items.</summary>
    private static readonly HashSet<string> Selectors =
    [
        "GetValueOrDefault", "First", "FirstOrDefault", "Single", "SingleOrDefault", "Last", "LastOrDefault", "Find",
        "Peek", "ElementAt", "MinBy", "MaxBy", "Where", "OrderBy", "OrderByDescending", "ThenBy", "Skip", "Take",
        "OfType", "AsReadOnly", "Reverse", "GetViewBetween",
    ];

    /// <summary>Whether an origin means the same in every method.</summary>
    internal static bool IsShared(ISymbol origin) =>
        origin.IsStatic || Machine.IsStateProperty(origin) || Machine.IsMember(origin);

    /// <summary>Translates an origin inside a method to the origin at one of its calls.</summary>
    internal ISymbol? AtCall(ISymbol? origin, IOperation call, int depth = 0) => origin switch
    {
        null => null,
        _ when IsShared(origin) => origin,
        IParameterSymbol parameter when parameter.ContainingSymbol.Is(call.Symbol()) =>
            Of(call.Argument(parameter.Ordinal), depth),
        IParameterSymbol { ContainingType.IsExtension: true } parameter => Of(PassedTo(parameter, call), depth),
        ITypeSymbol => Of(call.Receiver(), depth),
        _ => null,
    };

    internal ISymbol? Of(IOperation? value, int depth = 0) => ++depth > DepthMax ? null : value switch
    {
        IConversionOperation conversion => Of(conversion.Operand, depth),
        ICoalesceOperation coalesce => Of(coalesce.Value, depth),
        IConditionalOperation choice => Of(choice.WhenTrue, depth) ?? Of(choice.WhenFalse, depth),
        IConditionalAccessOperation access => Of(access.WhenNotNull, depth),
        IConditionalAccessInstanceOperation => Of(AccessedBy(value), depth),
        IInstanceReferenceOperation { ReferenceKind: InstanceReferenceKind.ContainingTypeInstance } => value.Type,
        IParameterReferenceOperation { Parameter: var parameter } => OfParameter(parameter, value),
        ILocalReferenceOperation { Local: var local } when !IsCopy(local) => Of(SourceOf(local, value), depth),
        IFieldReferenceOperation or IPropertyReferenceOperation or IInvocationOperation => OfMember(value, depth),
        IArrayElementReferenceOperation or IImplicitIndexerReferenceOperation => Of(value.Receiver(), depth),
        _ => null,
    };

    /// <summary>The receiver belongs to its extension block, and not to the member. A call through the static class
    /// passes it first.</summary>
    private static IOperation? PassedTo(IParameterSymbol parameter, IOperation call)
    {
        INamedTypeSymbol block = parameter.ContainingType;
        bool isReceiver = parameter.ContainingSymbol is INamedTypeSymbol;
        if (block.Is(call.Symbol()?.ContainingType))
        {
            return isReceiver ? call.Receiver() : null;
        }

        IMethodSymbol? member = block.GetMembers().OfType<IMethodSymbol>()
            .FirstOrDefault(it => it.AssociatedExtensionImplementation.Is(call.Symbol()));
        return member is null ? null
            : isReceiver ? call.Argument(0)
            : member.Is(parameter.ContainingSymbol) ? call.Argument(parameter.Ordinal + (member.IsStatic ? 0 : 1))
            : null;
    }

    /// <summary>The expression that a local variable gets its first value from, or takes a part of.</summary>
    private static IOperation? SourceOf(ILocalSymbol local, IOperation use)
    {
        IOperation? declaration = use.Root().Descendants().FirstOrDefault(each => local.Is(each switch
        {
            IVariableDeclaratorOperation declarator => declarator.Symbol,
            IDeclarationPatternOperation pattern => pattern.DeclaredSymbol,
            IRecursivePatternOperation pattern => pattern.DeclaredSymbol,
            _ => each.Symbol(),
        }));
        return declaration?.Ancestors().Prepend(declaration).Select(static each => each switch
        {
            IVariableDeclaratorOperation { Parent: not IForEachLoopOperation } declarator =>
                declarator.Initializer?.Value ?? each,
            IForEachLoopOperation loop => ItemsOf(loop.Collection.WithoutConversions()),
            IIsPatternOperation test => test.Value,
            IInvocationOperation { TargetMethod.Name: "TryGetValue" or "TryPeek" } => each.Receiver(),
            IInvocationOperation or IExpressionStatementOperation or ICaseClauseOperation => each.Root(),
            ISwitchExpressionArmOperation => each.Root(),
            _ => null,
        }).FirstOrDefault(static source => source is not null);
    }

    /// <summary>A copy of a collection has the same items.</summary>
    private static IOperation? ItemsOf(IOperation? collection) =>
        collection.Symbol()?.Name is "ToList" or "ToArray" ? collection.Receiver() : collection;

    private static IOperation? AccessedBy(IOperation instance) => instance.Ancestors()
        .OfType<IConditionalAccessOperation>()
        .FirstOrDefault(access => !access.Operation.Syntax.Span.Contains(instance.Syntax.Span)
            || access.Operation.Syntax == instance.Syntax)?.Operation;

    private static bool IsCopy(ILocalSymbol local) =>
        local is { IsRef: false, Type: { IsValueType: true, Name: not "KeyValuePair" } };

    private static ISymbol? OfParameter(IParameterSymbol parameter, IOperation use) => parameter switch
    {
        // Outside its constructor, a primary constructor's parameter is a field.
        { ContainingSymbol.Name: ".ctor" } when use.Root() is not IConstructorBodyOperation =>
            Machine.IsMember(parameter) ? parameter : parameter.ContainingType,
        { RefKind: RefKind.None, Type.IsValueType: true } => null,
        _ => parameter,
    };

    private ISymbol? OfMember(IOperation use, int depth)
    {
        ISymbol member = use.Symbol()!;
        if (Machine.IsStateProperty(member))
        {
            return member;
        }

        if (!use.IsAssigned() && project.CodeOf(use) is { } code && code.Returns().ToList() is { Count: > 0 } returns)
        {
            // Each call costs more depth, because it can branch.
            return returns.Select(value => AtCall(Of(value, depth + 4), use, depth))
                .FirstOrDefault(static origin => origin is not null);
        }

        if (member is IMethodSymbol)
        {
            return Selectors.Contains(member.Name) ? Of(use.Receiver(), depth) : null;
        }

        return IsShared(member) ? member : Of(use.Receiver(), depth);
    }
}
