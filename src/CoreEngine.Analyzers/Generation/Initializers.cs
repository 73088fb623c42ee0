using System.Collections.Generic;
using System.Linq;
using Microsoft.CodeAnalysis;
using Microsoft.CodeAnalysis.Operations;

namespace CoreEngine.Analyzers.Generation;

/// <summary>Finds what no JSON holds: a field's value if it is missing.</summary>
/// <remarks>Reading runs no constructor, which could throw, read the clock or change a value a second time.</remarks>
internal sealed class Initializers(Unit unit)
{
    private readonly Dictionary<ISymbol, IOperation[]> _operations = new(Symbols.Comparer);

    /// <returns>Null if the type has no default, so that the JSON must have a value.</returns>
    internal static string? DefaultOf(ITypeSymbol type) =>
        (type.IsReferenceType ? type.NullableAnnotation == NullableAnnotation.NotAnnotated : HasReferences(type, 0))
            ? null
            : "default";

    /// <summary>The field's initializer, and the values that constructors assign.</summary>
    internal IOperation[] SourcesOf(StoredField field) =>
    [
        .. AssignedTo(field.Declared).Where(static it => it.Root() is IConstructorBodyOperation)
            .Prepend((unit.Project.BodyOf(field.Declared) as ISymbolInitializerOperation)?.Value).OfType<IOperation>(),
    ];

    /// <param name="owner">The field's class, or the subclass that is being read.</param>
    /// <returns>An expression that is equal in every process, or null if the source has none.</returns>
    internal string? InitialOf(StoredField field, INamedTypeSymbol owner, string codec)
    {
        IOperation[] sources = SourcesOf(field);
        if (sources.Length > 1 || sources.Any(it => !IsCertain(it, field.Field.ContainingType)))
        {
            return null;
        }

        IOperation? source = sources.FirstOrDefault().WithoutConversions();
        IParameterSymbol? parameter = field.Parameter ?? (source as IParameterReferenceOperation)?.Parameter;
        while (owner.SelfAndBases().FirstOrDefault(it => it.BaseType.Is(parameter?.ContainingType)) is { } subclass)
        {
            IArgumentOperation[] passed = [.. unit.Project.BaseArguments(subclass).OfType<IArgumentOperation>()
                .Where(it => it.Parameter.Is(parameter))];
            if (passed.Length != 1)
            {
                return null;
            }

            source = passed[0].Value.WithoutConversions();
            parameter = (source as IParameterReferenceOperation)?.Parameter;
        }

        ITypeSymbol type = field.Field.Type;
        return parameter is null ? ValueOf(source, type, codec)
            : parameter.HasExplicitDefaultValue ? Code.Constant(parameter.ExplicitDefaultValue, type)
            : DefaultOf(type);
    }

    /// <summary>Whether every new instance gets this value.</summary>
    private static bool IsCertain(IOperation source, INamedTypeSymbol type) =>
        source.Parent is ISymbolInitializerOperation
        || (source.Parent?.Parent?.Parent?.Parent is IConstructorBodyOperation
            && type.InstanceConstructors.Count(static it => !it.IsImplicitlyDeclared) == 1);

    private static string? ValueOf(IOperation? source, ITypeSymbol type, string codec) => source switch
    {
        null or IDefaultValueOperation or { ConstantValue: { HasValue: true, Value: null } } => DefaultOf(type),
        { ConstantValue.HasValue: true } => Code.Constant(source.ConstantValue.Value, type),
        IFieldReferenceOperation { Field: { IsStatic: true, IsReadOnly: true } known }
            when known.IsIn("System") => $"{Code.Of(known.ContainingType)}.{known.Name}",
        IInvocationOperation { Instance: null, Arguments.Length: 1, TargetMethod: var factory }
            when factory.IsIn("System.TimeSpan") && source.Argument(0)?.ConstantValue.Value is { } amount =>
            $"global::System.TimeSpan.{factory.Name}({Code.Constant(amount, factory.Parameters[0].Type)})",
        _ => IsEmpty(source) ? EmptyOf(type.WithoutNullable()!, codec) : null,
    };

    private static string EmptyOf(ITypeSymbol type, string codec) =>
        Scalars.CodecOf(type) is null ? $"{codec}.Deserialize(\"{(CollectionKind.IsArray(type) ? "[]" : "{}")}\"u8)"
        : type is IArrayTypeSymbol ? "[]"
        : $"default({Code.Of(type)})";

    /// <summary>Whether a struct's default value has a null that its declaration rules out.</summary>
    private static bool HasReferences(ITypeSymbol type, int depth) => type.Name is "ImmutableArray"
        || (type.Name is not "Nullable" && depth < 4 && type.GetMembers().OfType<IFieldSymbol>().Any(it =>
            !it.IsStatic && (it.Type.IsReferenceType
                ? it.NullableAnnotation == NullableAnnotation.NotAnnotated
                : it.Type.SpecialType == SpecialType.None && HasReferences(it.Type, depth + 1))));

    private static bool IsEmpty(IOperation value) => value switch
    {
        ICollectionExpressionOperation items => items.Elements.IsEmpty,
        IObjectCreationOperation { Initializer: null } creation when creation.Type.ItemType() is not null =>
            creation.Arguments.All(static it => it.Parameter?.Type.ItemType() is null),
        IObjectCreationOperation { Initializer: null, Constructor.IsImplicitlyDeclared: true } =>
            Symbols.Comparer.Equals(value.Type, value.Parent?.Type ?? value.Type),
        _ => value.Symbol().FullName() is "System.Array.Empty",
    };

    internal IEnumerable<IOperation> AssignedTo(ISymbol member) => OperationsIn(member.ContainingType)
        .OfType<IAssignmentOperation>().Where(it => member.Is(it.Target.Symbol())).Select(static it => it.Value);

    internal IOperation[] OperationsIn(INamedTypeSymbol? type) => type is null ? []
        : _operations.TryGetValue(type, out IOperation[]? known) ? known
        : _operations[type] =
        [
            .. type.GetMembers().Where(static it => it is not ITypeSymbol).Select(unit.Project.BodyOf)
                .SelectMany(static body => body.DescendantsAndSelf()),
        ];
}
