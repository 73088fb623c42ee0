using System;
using System.Collections.Generic;
using System.Linq;
using Microsoft.CodeAnalysis;
using Microsoft.CodeAnalysis.CSharp.Syntax;
using Microsoft.CodeAnalysis.Operations;

namespace CoreEngine.Analyzers;

/// <summary>Says why a JSON context loses or changes one member. Each reason ends with the remedy.</summary>
internal sealed class JsonMembers(Project project, ITypeSymbol context)
{
    // The values of JsonIgnoreCondition and JsonObjectCreationHandling.
    private const int Always = 1;
    private const int WhenWritingDefault = 2;
    private const int WhenWritingNull = 3;
    private const int Populate = 1;

    /// <summary>Library members that discard a part of their input.</summary>
    private static readonly HashSet<string> Lossy =
    [
        "Round", "Truncate", "Floor", "Ceiling", "Clamp", "Min", "Max", "Abs", "Trim", "TrimStart", "TrimEnd",
        "ToLower", "ToUpper", "ToLowerInvariant", "ToUpperInvariant", "Substring", "Where", "Take", "Skip", "Distinct",
        "FindAll", "Date", "ToUnixTimeSeconds", "ToUnixTimeMilliseconds",
    ];

    private readonly AttributeData? _options = context.Attribute("JsonSourceGenerationOptions");

    internal static ITypeSymbol TypeOf(ISymbol member) =>
        (member as IFieldSymbol)?.Type ?? ((IPropertySymbol)member).Type;

    /// <summary>The compiler names a captured parameter's field <c>&lt;name&gt;P</c>.</summary>
    internal static string NameOf(ISymbol member) => member.Name.TrimStart('<').Split('>')[0];

    internal static bool IsScalar(ITypeSymbol type) =>
        type.IsValueType || type.SpecialType is SpecialType.System_String;

    internal bool IsWritten(ISymbol member) => !member.IsStatic && !IsIgnored(member) && member switch
    {
        IPropertySymbol { IsIndexer: false, GetMethod: { } getter } => IsPublic(getter) || IsIncluded(member),
        IFieldSymbol => IsIncluded(member) || (IsPublic(member) && _options.Argument("IncludeFields").Value is true),
        _ => false,
    };

    internal bool HoldsData(ISymbol member) => member is not IPropertySymbol { SetMethod: null } property
        || property.IsAbstract || FieldsOf(property).Any(field => Stores(property, field));

    internal string? LossOf(IFieldSymbol field, ITypeSymbol owner)
    {
        IPropertySymbol? property = field.AssociatedSymbol as IPropertySymbol ?? field.ContainingType.GetMembers()
            .OfType<IPropertySymbol>().Where(each => Stores(each, field)).OrderByDescending(IsWritten).FirstOrDefault();
        if (IsIgnored(field) || IsIgnored(property) || field.Type.TypeKind is TypeKind.Delegate)
        {
            return null;
        }

        if (owner.ItemType() is not null)
        {
            // A field that holds a collection may be where the items are kept.
            return project.IsAot && (property is not null || owner.BaseType.ItemType() is not null)
                && (field.Type.ItemType() is null || owner.BaseType.ItemType() is not null)
                ? "only the items of a collection are written. Put the collection and this member in a class"
                : null;
        }

        return IsWritten(field) ? null
            : property is not null && IsWritten(property) ? LossOf(property, field, owner)
            : "it is not a public property. Make it one, or an internal one with [JsonInclude]. Mark a cache with "
                + "[JsonIgnore]";
    }

    internal string? LossOf(ITypeSymbol type) =>
        type.IsTupleType && _options.Argument("IncludeFields").Value is not true
            ? "the items of a tuple are fields. Use a record, or set IncludeFields in the context"
            : null;

    internal string? ChangeOf(ISymbol member)
    {
        if (ConditionOf(member) is WhenWritingDefault && TypeOf(member).SpecialType
            is SpecialType.System_Decimal or SpecialType.System_Double or SpecialType.System_Single)
        {
            return "WhenWritingDefault omits 0.00m and -0.0, which arrive as plain zero. Mark it with "
                + "[JsonIgnore(Condition = JsonIgnoreCondition.Never)]";
        }

        return member is not IPropertySymbol property ? null
            : property.Attribute("JsonExtensionData") is not null && IsFilledByCode(property)
                ? "a key that has the name of a property replaces its value. Keep your own keys in another dictionary"
            : ChangesArgument(property)
                ? "its initializer changes the argument again when it is read back. Change the value before you pass it"
            : ReplacesNull(property)
                ? "null arrives as another value. Give it that value from the start, and do not declare it as nullable"
            : null;
    }

    internal bool OmitsBesideInitializer(ISymbol member) =>
        IsWritten(member) && project.BodyOf(member) is ISymbolInitializerOperation { Value: var value }
        && value.ConstantValue is not { HasValue: true, Value: null or 0 or 0L or false }
        && value is not IParameterReferenceOperation
        && (MayBeNull(member)
            ? ConditionOf(member) is WhenWritingDefault or WhenWritingNull
            : ConditionOf(member) is WhenWritingDefault && TypeOf(member).IsValueType);

    /// <summary>The converter that the member, the type or the context names.</summary>
    internal ITypeSymbol? ConverterOf(ISymbol holder, ITypeSymbol type)
    {
        TypedConstant listed = _options.Argument("Converters");
        AttributeData? attribute = holder.Attribute("JsonConverter") ?? type.Attribute("JsonConverter");
        return attribute?.ConstructorArguments.FirstOrDefault().Value as ITypeSymbol
            ?? (listed.IsNull ? [] : listed.Values).Select(static each => each.Value as ITypeSymbol).FirstOrDefault(
                each => each.SelfAndBases().Any(parent => parent.TypeArguments.Any(type.Is))
                    || (each.Extends("System.Text.Json.Serialization.JsonConverterFactory") && project.Declares(each)));
    }

    internal string? ConverterChange(ITypeSymbol converter, ITypeSymbol type)
    {
        IMethodSymbol? write = converter.GetMembers("Write").OfType<IMethodSymbol>()
            .FirstOrDefault(static method => method is { IsOverride: true, Parameters.Length: 3 });
        if (project.BodyOf(write) is not { } body)
        {
            return null;
        }

        if (LossyCall(body) is { } call)
        {
            return $"{converter.Name} calls {call}. Write the whole value";
        }

        // If the converter only reads stored members, it must read them all.
        ISymbol[] stored = [.. type.GetMembers().OfType<IFieldSymbol>().Where(static field => !field.IsStatic)
            .Select(static field => field.AssociatedSymbol ?? field).Where(member => !IsIgnored(member))];
        ISymbol?[] read = [.. body.UsesOf(write!.Parameters[1]).Select(static use => use.Parent.Symbol())];
        return project.Declares(type) && read.All(member => stored.Any(member.Is))
            && stored.FirstOrDefault(member => !read.Any(member.Is)) is { } skipped
            ? $"{converter.Name} does not write {skipped.Name}. Write it, or mark it with [JsonIgnore]"
            : null;
    }

    private static bool IsPublic(ISymbol member) => member.DeclaredAccessibility is Accessibility.Public;

    private static bool IsIncluded(ISymbol member) => member.Attribute("JsonInclude") is not null;

    private static bool IsIgnored(ISymbol? member) => member.Attribute("JsonIgnore") is { } ignore
        && ignore.Argument("Condition").Value is null or Always;

    private static bool MayBeNull(ISymbol member) => TypeOf(member).NullableAnnotation is NullableAnnotation.Annotated
        || TypeOf(member) is { IsReferenceType: true, NullableAnnotation: NullableAnnotation.None };

    private static bool HaveSameName(ISymbol left, ISymbol right) =>
        NameOf(left).TrimStart('_').Equals(NameOf(right).TrimStart('_'), StringComparison.OrdinalIgnoreCase);

    private static string? LossyCall(IOperation? code) => code?.Descendants().Select(Operations.Symbol)
        .FirstOrDefault(static member => member.IsIn("System") && Lossy.Contains(member!.Name))?.Name;

    private static IEnumerable<IFieldSymbol> FieldsOf(IPropertySymbol property) =>
        property.ContainingType.GetMembers().OfType<IFieldSymbol>().Where(static field => !field.IsStatic);

    /// <summary>The constructor that JSON calls.</summary>
    private static IMethodSymbol? ConstructorOf(ITypeSymbol type)
    {
        IMethodSymbol[] all = [.. ((INamedTypeSymbol)type).InstanceConstructors];
        return all.FirstOrDefault(static each => each.Attribute("JsonConstructor") is not null)
            ?? all.Where(IsPublic).OrderBy(static each => each.Parameters.Length).FirstOrDefault();
    }

    private int? ConditionOf(ISymbol member) => (member.Attribute("JsonIgnore").Argument("Condition").Value
        ?? _options.Argument("DefaultIgnoreCondition").Value) as int?;

    private bool Stores(IPropertySymbol property, IFieldSymbol field) =>
        property.Is(field.AssociatedSymbol) || (field.AssociatedSymbol is null && (HaveSameName(property, field)
            || project.BodyOf(property.SetMethod)?.UsesOf(field).Any() is true));

    private string? LossOf(IPropertySymbol property, IFieldSymbol field, ITypeSymbol owner)
    {
        bool isArgument = ConstructorOf(owner)?.Parameters.Any(each => HaveSameName(each, property)) is true;
        if (IsOmittedAsReadOnly(property) && (isArgument || (project.IsAot && !IsRebuilt(property, field, owner))))
        {
            return "IgnoreReadOnlyProperties omits it. Give it a public init accessor";
        }

        return !project.IsAot ? null
            : LossyCall(project.BodyOf(property.GetMethod)) is { } call
                ? $"its getter calls {call}, so a part of the field is not written. Return the field unchanged"
            : property.SetMethod is null && !isArgument && !IsRebuilt(property, field, owner) && !IsPopulated(property)
                ? "NativeAOT cannot set a property without a setter. Give it one, which may be private. If the log "
                    + "has such commands, first take a snapshot at every replica"
            : null;
    }

    /// <summary>The option spares collections.</summary>
    private bool IsOmittedAsReadOnly(IPropertySymbol property) =>
        _options.Argument("IgnoreReadOnlyProperties").Value is true && property.Attribute("JsonIgnore") is null
        && property.Type.ItemType() is null && !IsIncluded(property)
        && (property.SetMethod is null || !IsPublic(property.SetMethod));

    /// <summary>Whether a read-only value is a constant, or is computed from the constructor's arguments.</summary>
    private bool IsRebuilt(IPropertySymbol property, IFieldSymbol field, ITypeSymbol owner)
    {
        ISymbol storage = field.AssociatedSymbol ?? field;
        IOperation? value = project.BodyOf(ConstructorOf(owner))?.UsesOf(storage)
            .FirstOrDefault(Operations.IsAssigned)?.Parent ?? project.BodyOf(storage);
        bool isOnlyConstructor = ((INamedTypeSymbol)owner).InstanceConstructors.Count(IsPublic) == 1;
        return field.IsReadOnly && IsScalar(property.Type) && isOnlyConstructor
            && (value?.ChildOperations.Last().ConstantValue.HasValue is true
                || value?.Descendants().Any(static each => each is IParameterReferenceOperation) is true);
    }

    private bool IsPopulated(IPropertySymbol property) => !IsScalar(property.Type)
        && ((property.Attribute("JsonObjectCreationHandling")
                ?? property.ContainingType.Attribute("JsonObjectCreationHandling"))?.ConstructorArguments
            .FirstOrDefault().Value ?? _options.Argument("PreferredObjectCreationHandling").Value) is Populate;

    /// <summary>Extension data that only JSON fills has no key of a known property.</summary>
    private bool IsFilledByCode(IPropertySymbol property) => project.Trees
        .Where(static tree => !tree.FilePath.EndsWith(".g.cs", StringComparison.Ordinal))
        .SelectMany(static tree => tree.GetRoot().DescendantNodes()).Select(static node => node switch
        {
            AssignmentExpressionSyntax assignment => assignment.Left,
            MemberAccessExpressionSyntax { Name.Identifier.Text: "Add" or "TryAdd" } add => add.Expression,
            _ => null,
        })
        .Any(target => target?.DescendantTokens().Any(token => token.Text == property.Name) is true);

    /// <summary>Rounding twice is harmless, unless a setter can store a value that was never rounded.</summary>
    private bool ChangesArgument(IPropertySymbol property) =>
        project.BodyOf(property) is ISymbolInitializerOperation initializer
        && initializer.Descendants().OfType<IParameterReferenceOperation>()
            .Where(use => HaveSameName(use.Parameter, property))
            .Any(use => (property.SetMethod is not null && LossyCall(initializer) is not null)
                || (use.Ancestors().Any(static each => each is IInterpolationOperation or IBinaryOperation
                {
                    OperatorKind: >= BinaryOperatorKind.Add and <= BinaryOperatorKind.Divide,
                }) && !use.Ancestors().Any(static each => each is IThrowOperation)));

    /// <summary>The value must be able to be null in spite of the code that replaces null.</summary>
    private bool ReplacesNull(IPropertySymbol property)
    {
        bool Replaces(ISymbol? code) => project.BodyOf(code)?.Descendants().Any(each =>
            each is ICoalesceOperation { Value: IParameterReferenceOperation { Parameter: var parameter } } coalesce
            && coalesce.WhenNull.WithoutConversions() is not IThrowOperation
            && (parameter.ContainingSymbol.Is(property.SetMethod) || HaveSameName(parameter, property))) is true;

        IMethodSymbol? constructor = ConstructorOf(property.ContainingType);
        bool startsAsNull = !property.IsRequired && constructor is { Parameters.Length: 0, IsImplicitlyDeclared: true }
            && FieldsOf(property).Where(field => Stores(property, field))
                .All(field => project.BodyOf(field.AssociatedSymbol ?? field) is null);
        return Replaces(property.SetMethod)
            ? startsAsNull && property.Type.IsReferenceType
            : property.SetMethod is not null && MayBeNull(property) && (Replaces(property) || Replaces(constructor));
    }
}
