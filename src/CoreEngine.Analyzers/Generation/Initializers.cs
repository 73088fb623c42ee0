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
    private readonly Dictionary<ISymbol, (IMethodSymbol, IOperation)[]> _constructions = new(Symbols.Comparer);

    /// <returns>Null if the type has no default, so that the JSON must have a value.</returns>
    internal static string? DefaultOf(ITypeSymbol type) =>
        (type.IsReferenceType ? type.NullableAnnotation == NullableAnnotation.NotAnnotated : HasReferences(type, 0))
            ? null
            : "default";

    /// <summary>Whether the program never leaves this struct member at its default.</summary>
    internal static bool RulesOutZero(StoredField field) => field.Type is { IsValueType: true, Name: not "Nullable" }
        && (field.Declared is IPropertySymbol { IsRequired: true } or IFieldSymbol { IsRequired: true }
            || IsGenerated(field.Type, 0));

    /// <summary>Whether code that only reads a member can change what it holds.</summary>
    internal static bool CanBeFilled(ITypeSymbol type) => type.WithoutNullable() is { TypeKind: not TypeKind.Enum } it
        && Scalars.CodecOf(it) is null && !it.IsReadOnly && !it.IsIn("System.Collections.Immutable");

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
        if (Trace(field, owner) is not var (source, parameter))
        {
            return null;
        }

        ITypeSymbol type = field.Type;
        return parameter is null ? ValueOf(source, type, codec)
            : !IsOwn(field, parameter) ? null
            : parameter.HasExplicitDefaultValue ? Code.Constant(parameter.ExplicitDefaultValue, type)
            : DefaultOf(type);
    }

    /// <summary>For a field without an initial value: the last argument of <c>ReplicatedModel.Derive</c>, or null if
    /// no constructor computes the field from a parameter or another member.</summary>
    internal string? DerivationOf(StoredField field, INamedTypeSymbol owner)
    {
        // An object of the initial state may have been filled from other arguments.
        if (MayBeFilled(field, owner) && owner.InstanceConstructors.Any(static it => !it.Parameters.IsEmpty))
        {
            return "null";
        }

        if (Trace(field, owner) is not var (source, parameter) || (parameter is not null
            ? IsOwn(field, parameter)
            : !source.DescendantsAndSelf().Any(DependsOnObject)))
        {
            return null;
        }

        var derivation = new Derivation(unit, it => ValueOf(it, owner));
        string? value = SourcesOf(field).FirstOrDefault() is { } written ? derivation.Render(written)
            : ValueOf(field.Parameter!, owner);
        return value is null ? "null" : $"static stored => ({Code.Of(field.Field.Type)})({value})";
    }

    /// <summary>Follows a field's first value through the constructors of its subclasses.</summary>
    /// <returns>Null if instances may differ in it. Both parts are null if nothing sets the field.</returns>
    private (IOperation? Source, IParameterSymbol? Parameter)? Trace(StoredField field, INamedTypeSymbol owner)
    {
        IOperation[] sources = SourcesOf(field);
        if (sources.Length > 1 || sources.Any(it => !IsCertain(it, field.Field.ContainingType))
            || IsSetIndirectly(field, owner) || MayBeFilled(field, owner))
        {
            return null;
        }

        IOperation? source = sources.FirstOrDefault().WithoutConversions();
        IParameterSymbol? parameter = field.Parameter ?? (source as IParameterReferenceOperation)?.Parameter;
        while (PassedTo(parameter, owner) is { } passed)
        {
            if (passed.Length != 1)
            {
                return null;
            }

            source = passed[0].WithoutConversions();
            parameter = (source as IParameterReferenceOperation)?.Parameter;
        }

        return (source, parameter);
    }

    /// <returns>What a subclass passes for a base class's parameter, or null for a parameter of the owner.</returns>
    private IOperation[]? PassedTo(IParameterSymbol? parameter, INamedTypeSymbol owner) =>
        owner.SelfAndBases().FirstOrDefault(it => it.BaseType.Is(parameter?.ContainingType)) is not { } subclass ? null
        :
        [
            .. unit.Project.BaseArguments(subclass).OfType<IArgumentOperation>()
                .Where(it => it.Parameter.Is(parameter)).Select(static it => it.Value),
        ];

    /// <summary>Whether the parameter came with the field. Older data may have a value for any other.</summary>
    private bool IsOwn(StoredField field, IParameterSymbol parameter) =>
        Code.Capitalized(parameter.Name) == Code.Capitalized(field.Declared.Name)
        || (OperationsIn(parameter.ContainingType).Count(it => it.Symbol().Is(parameter)) <= 1
            && !StoredField.Of(parameter.ContainingType, unit.Project).Any(it => it.Parameter.Is(parameter)));

    /// <summary>Reads a parameter from the field that has kept it. One that commands can set has not.</summary>
    private string? ValueOf(IParameterSymbol parameter, INamedTypeSymbol owner)
    {
        if (PassedTo(parameter, owner) is { } passed)
        {
            return passed.Length == 1 ? new Derivation(unit, it => ValueOf(it, owner)).Render(passed[0]) : null;
        }

        StoredField? holder = StoredField.Of(owner, unit.Project).FirstOrDefault(it =>
            it is { IsStored: true, Field.IsReadOnly: true } && it.Field.Type.Is(parameter.Type)
            && it.Field.Type.WithoutNullable().Is(parameter.Type.WithoutNullable())
            && Trace(it, owner)?.Parameter.Is(parameter) == true && IsOwn(it, parameter));
        return holder is null ? null : $"(({Code.Of(holder.Field.Type)})stored({Code.Of(holder.Name)}))";
    }

    /// <summary>Whether construction writes the field other than by an assignment in its own class's constructor.
    /// </summary>
    private bool IsSetIndirectly(StoredField field, INamedTypeSymbol owner) => ConstructionOf(owner).Any(it =>
        it.Step is IMemberReferenceOperation { Instance: IInstanceReferenceOperation } use
        && field.Declared.Is(use.Member) && use.Parent switch
        {
            IAssignmentOperation assignment when assignment.Target == use =>
                it.Method.MethodKind != MethodKind.Constructor
                || !it.Method.ContainingType.Is(use.Member.ContainingType),
            ITupleOperation tuple => IsTarget(tuple) && ValueFor(use) is null,
            IArgumentOperation argument => argument.Parameter?.RefKind is RefKind.Ref or RefKind.Out,
            _ => use.Parent is IIncrementOrDecrementOperation,
        });

    /// <summary>Whether construction reads the member, or passes the new object on.</summary>
    private bool MayBeFilled(StoredField field, INamedTypeSymbol owner) => CanBeFilled(field.Type)
        && ConstructionOf(owner).Any(it => it.Step switch
        {
            IMemberReferenceOperation use =>
                field.Declared.Is(use.Member) && !use.IsAssigned() && ValueFor(use) is null,
            IArgumentOperation argument => argument.Value.WithoutConversions()
                is IInstanceReferenceOperation { ReferenceKind: InstanceReferenceKind.ContainingTypeInstance },
            _ => false,
        });

    /// <summary>The code of the constructors, and of the methods and accessors that they call on the new object.
    /// </summary>
    private (IMethodSymbol Method, IOperation Step)[] ConstructionOf(INamedTypeSymbol owner)
    {
        if (_constructions.TryGetValue(owner, out (IMethodSymbol, IOperation)[]? known))
        {
            return known;
        }

        List<IMethodSymbol> methods = [.. owner.SelfAndBases().SelectMany(static it => it.InstanceConstructors)];
        List<(IMethodSymbol, IOperation)> steps = [];
        for (int next = 0; next < methods.Count; next++)
        {
            foreach (IOperation step in unit.Project.BodyOf(methods[next]).DescendantsAndSelf())
            {
                steps.Add((methods[next], step));
                IMethodSymbol? called = step.Receiver() is not IInstanceReferenceOperation ? null
                    : step.IsAssigned() || step.Parent is ITupleOperation
                        ? (step.Symbol() as IPropertySymbol)?.SetMethod
                    : step.Symbol() as IMethodSymbol ?? (step.Symbol() as IPropertySymbol)?.GetMethod;
                if (called is not null && !methods.Exists(it => it.Is(called)))
                {
                    methods.Add(called);
                }
            }
        }

        return _constructions[owner] = [.. steps];
    }

    private static bool DependsOnObject(IOperation step) =>
        step is IParameterReferenceOperation { Parameter.ContainingSymbol.Name: ".ctor" }
            or IInstanceReferenceOperation { ReferenceKind: InstanceReferenceKind.ContainingTypeInstance };

    private static bool IsTarget(IOperation tuple) => tuple.Parent is ITupleOperation outer
        ? IsTarget(outer)
        : (tuple.Parent as IDeconstructionAssignmentOperation)?.Target == tuple;

    /// <summary>The value that <c>(A, B) = (a, b)</c> gives one of its targets.</summary>
    private static IOperation? ValueFor(IOperation target) =>
        target.Parent is ITupleOperation { Parent: IDeconstructionAssignmentOperation all } targets
        && all.Target == targets && all.Value.WithoutConversions() is ITupleOperation values
            ? values.Elements[targets.Elements.IndexOf(target)]
            : null;

    /// <summary>Whether every new instance gets this value.</summary>
    private static bool IsCertain(IOperation source, INamedTypeSymbol type) =>
        source.Parent is ISymbolInitializerOperation
        || (source.Ancestors().SkipWhile(static it => it is ITupleOperation or IConversionOperation).FirstOrDefault()
                is (ISimpleAssignmentOperation or IDeconstructionAssignmentOperation)
                and { Parent.Parent.Parent: IConstructorBodyOperation }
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

    /// <summary>A generated struct, such as a Vogen ID, takes its default for a mistake.</summary>
    private static bool IsGenerated(ITypeSymbol type, int depth) => depth < 4
        && type is { TypeKind: TypeKind.Struct, SpecialType: SpecialType.None, Name: not "Nullable" }
        && (ReflectionWriter.MayBeCompleted(type) || type.Attribute("GeneratedCode") is not null
            || type.GetMembers().OfType<IFieldSymbol>().Any(it => !it.IsStatic && IsGenerated(it.Type, depth + 1)));

    private static bool IsEmpty(IOperation value) => value switch
    {
        ICollectionExpressionOperation items => items.Elements.IsEmpty,
        IObjectCreationOperation { Initializer: null } creation when creation.Type.ItemType() is not null =>
            creation.Arguments.All(static it => it.Parameter?.Type.ItemType() is null),
        IObjectCreationOperation { Initializer: null, Constructor: { Parameters.IsEmpty: true } only }
            when only.IsImplicitlyDeclared
                || only.ContainingType is { DeclaringSyntaxReferences.IsEmpty: true, InstanceConstructors.Length: 1 } =>
            Symbols.Comparer.Equals(value.Type, value.Parent?.Type ?? value.Type),
        _ => value.Symbol().FullName() is "System.Array.Empty",
    };

    internal IEnumerable<IOperation> AssignedTo(ISymbol member) => OperationsIn(member.ContainingType)
        .Where(it => member.Is(it.Symbol()))
        .Select(static it => it.Parent is IAssignmentOperation set && set.Target == it ? set.Value : ValueFor(it))
        .OfType<IOperation>();

    internal IOperation[] OperationsIn(INamedTypeSymbol? type) => type is null ? []
        : _operations.TryGetValue(type, out IOperation[]? known) ? known
        : _operations[type] =
        [
            .. type.GetMembers().Where(static it => it is not ITypeSymbol).Select(unit.Project.BodyOf)
                .SelectMany(static body => body.DescendantsAndSelf()),
        ];
}
