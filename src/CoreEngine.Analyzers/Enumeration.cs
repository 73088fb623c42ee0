using System.Collections.Generic;
using System.Collections.Immutable;
using System.Linq;
using CoreEngine.Analyzers.Generation;
using Microsoft.CodeAnalysis;
using Microsoft.CodeAnalysis.CSharp;
using Microsoft.CodeAnalysis.CSharp.Syntax;
using Microsoft.CodeAnalysis.Operations;

namespace CoreEngine.Analyzers;

/// <summary>An immutable class with static instances. Only the run time decides whether a value is one of them.
/// </summary>
internal sealed class Enumeration
{
    private readonly INamedTypeSymbol _type;
    private readonly Project _project;
    private readonly ISymbol[] _instances;
    private bool? _isClosed;

    private Enumeration(INamedTypeSymbol type, Project project)
    {
        (_type, _project) = (type, project);
        _instances =
        [
            .. type.GetMembers().Where(it => it.IsStatic && (it.DeclaredAccessibility == Accessibility.Public
                    || (it.DeclaredAccessibility == Accessibility.Internal && project.Declares(it))))
                .Where(it => it switch
                {
                    IFieldSymbol value => value.IsReadOnly && IsOwn(value.Type),
                    IPropertySymbol { SetMethod: null } value => IsOwn(value.Type) && IsAutomatic(value),
                    _ => false,
                }),
        ];
    }

    /// <summary>A value object keeps its data when a static instance, such as a default, is edited.</summary>
    internal bool IsValue => HasEquals && !IsArdalis && !IsClosed;

    /// <summary>The whole source is known, and it creates nothing but the static instances.</summary>
    private bool IsClosed => _isClosed ??= _project.Declares(_type) && Family.All(it => !IsPartial(it)
            && ((it.DeclaredAccessibility == Accessibility.Private && !it.Is(_type))
                || it.InstanceConstructors.All(static made => made.DeclaredAccessibility
                    is Accessibility.Private or Accessibility.Protected or Accessibility.ProtectedAndInternal)))
        && !Members.Any(member => StepsOf(member).Any(step => Creates(step) && !IsInstance(step, member)));

    private bool IsArdalis => _type.SelfAndBases().Any(static it => it.IsIn("Ardalis.SmartEnum"));

    private bool HasEquals => _type.SelfAndBases().Any(static it =>
        it.SpecialType == 0 && it.GetMembers("Equals").Any(static each => each.IsOverride));

    private IEnumerable<INamedTypeSymbol> Family => FamilyOf(_type);

    private IEnumerable<ISymbol> Members =>
        _project.Types.SelectMany(static it => it.GetMembers()).Where(static it => it is not ITypeSymbol);

    /// <summary>A field that refers to another instance has no JSON until all instances have theirs.</summary>
    private bool IsRecursive => FieldsOf(_type).Any(it => Reaches(it.Type, new(Symbols.Comparer)));

    internal static Enumeration? Of(ITypeSymbol? type, Project project) =>
        type is INamedTypeSymbol { TypeKind: TypeKind.Class, IsRecord: false, IsGenericType: false } named
        && (project.Declares(type) || project.IsLibrary(type))
        && new Enumeration(named, project) is { _instances.Length: > 0 } found
        && found.IsImmutable(named, new(Symbols.Comparer))
        && (!found.IsRecursive || found.IsArdalis || found.IsClosed) ? found : null;

    /// <summary>Whether every value of the type is the same object, or not, after a restore as before.</summary>
    /// <param name="sides">The operands. One that is static must be an instance that is stored by name.</param>
    internal static bool KeepsIdentity(ITypeSymbol? type, IEnumerable<IOperation?> sides, Project project) =>
        Of(type, project) is { IsValue: false } found && sides.All(it =>
            it is not IMemberReferenceOperation { Member.IsStatic: true } held || found._instances.Any(held.Member.Is)
            || found.IsClosed);

    /// <summary>An expression for its serializer.</summary>
    /// <param name="fields">Gives the serializer of the fields, or reports why there is none.</param>
    internal string Write(Unit unit, System.Func<string> fields)
    {
        (string Name, ISymbol Symbol)[] values = [.. _instances.Select(it => (Code.GivenName(it) ?? it.Name, it))];
        unit.RequireDistinct(values);
        string name = Code.Of(_type);
        bool hasOnlyNames = !CanStoreFields(unit) && (IsArdalis || IsClosed || (_project.IsLibrary(_type)
            && !HasEquals && _type.InstanceConstructors.All(static it => it.DeclaredAccessibility
                is Accessibility.Private or Accessibility.Protected or Accessibility.ProtectedAndInternal)));
        return $"{Code.Model}.Instances<{name}>({(hasOnlyNames ? "null" : fields())}, "
            + $"static () => [{Code.List(values.Select(it => $"({Code.Of(it.Name)}, {name}.@{it.Symbol.Name})"))}], "
            + $"isClosed: {Code.Of(IsClosed)}, isValue: {Code.Of(IsValue)})";
    }

    private static bool IsPlain(ITypeSymbol type) => type.WithoutNullable() is { } plain
        && (Scalars.CodecOf(plain) is not null || plain.TypeKind == TypeKind.Enum || plain.IsTupleType
            || CollectionKind.Of(plain) is not null || !(plain.TypeKind == TypeKind.Delegate || plain.IsIn("System")));

    private static bool IsAutomatic(IPropertySymbol property) =>
        property.ContainingType.GetMembers(StoredField.BackingOf(property.Name)).Any()
        && (property.DeclaringSyntaxReferences.IsEmpty
            ? property.GetMethod.Attribute("CompilerGenerated") is not null
            : property.GetMethod!.DeclaringSyntaxReferences.All(static it =>
                it.GetSyntax() is AccessorDeclarationSyntax { Body: null, ExpressionBody: null }));

    private static bool IsPartial(INamedTypeSymbol type) => type.DeclaringSyntaxReferences.Any(static it =>
        it.GetSyntax() is TypeDeclarationSyntax declaration && declaration.Modifiers.Any(SyntaxKind.PartialKeyword));

    private static bool MayWrite(IOperation use) => use.Parent switch
    {
        IAssignmentOperation change => change.Target == use,
        IIncrementOrDecrementOperation or ITupleOperation => true,
        IArgumentOperation argument => argument.Parameter?.RefKind is RefKind.Ref or RefKind.Out,
        _ => use.Syntax.Parent is RefExpressionSyntax
            || (use.Type is { IsValueType: true, IsReadOnly: false, SpecialType: 0, TypeKind: TypeKind.Struct }
                && use.Parent is IInvocationOperation or IMemberReferenceOperation),
    };

    private static ImmutableArray<ITypeSymbol> PartsOf(ITypeSymbol type) =>
        type is IArrayTypeSymbol array ? [array.ElementType] : (type as INamedTypeSymbol)?.TypeArguments ?? [];

    /// <summary>The fields of Ardalis's base class may change with its version.</summary>
    private bool CanStoreFields(Unit unit) =>
        !IsArdalis && Family.All(unit.CanUse) && FieldsOf(_type).All(static it => IsPlain(it.Type)) && !IsRecursive;

    private IEnumerable<INamedTypeSymbol> FamilyOf(INamedTypeSymbol type) => _project.SubclassesOf(type).Append(type);

    private IEnumerable<IFieldSymbol> FieldsOf(ITypeSymbol type) =>
        type is INamedTypeSymbol named && (_project.Declares(type) || _project.IsLibrary(type))
            ? FamilyOf(named).SelectMany(it => StoredField.Of(it, _project)).Where(static it => it.IsStored)
                .Select(static it => it.Field)
            : [];

    /// <param name="seen">The definitions that were searched.</param>
    private bool Reaches(ITypeSymbol type, HashSet<ISymbol> seen) => IsOwn(type)
        || PartsOf(type).Any(it => Reaches(it, seen))
        || (seen.Add(type.OriginalDefinition) && FieldsOf(type).Any(it => Reaches(it.Type, seen)));

    /// <summary>Whether nothing can be changed through a value. Replicas share no static object's changes.</summary>
    private bool IsImmutable(ITypeSymbol type, HashSet<ISymbol> seen)
    {
        if (type.TypeKind is TypeKind.Enum or TypeKind.Delegate or TypeKind.TypeParameter
            || (type.TypeKind != TypeKind.Array && Scalars.CodecOf(type) is not null))
        {
            return true;
        }

        if (!_project.Declares(type) && !_project.IsLibrary(type))
        {
            return PartsOf(type).All(it => IsImmutable(it, seen)) && (type.IsValueType
                ? type.Name is not ("Memory" or "ArraySegment")
                : type.Name is "Type" or "IEnumerable"
                    || ((string[])["Immutable", "ReadOnly", "Frozen"]).Any(type.Name.Contains));
        }

        return PartsOf(type).All(it => IsImmutable(it, seen)) && (!seen.Add(type.OriginalDefinition)
            || FieldsOf(type).All(it => (type.IsValueType || IsFixed(it)) && IsImmutable(it.Type, seen)));
    }

    /// <summary>A private setter that only constructors use is as good as none.</summary>
    private bool IsFixed(IFieldSymbol field)
    {
        ISymbol declared = new StoredField(field).Declared;
        return field.IsReadOnly || (_project.Declares(field) && !IsPartial(field.ContainingType)
            && ((declared as IPropertySymbol)?.SetMethod ?? (ISymbol)field).DeclaredAccessibility
                is Accessibility.Private or Accessibility.Protected
            && !Members.Where(static it => it.Name is not ".ctor").SelectMany(StepsOf).Any(step =>
                (step.Symbol().Is(declared) || step.Symbol().Is(field)) && MayWrite(step)));
    }

    private IEnumerable<IOperation> StepsOf(ISymbol member) => _project.BodyOf(member).DescendantsAndSelf();

    private bool Creates(IOperation step) => step switch
    {
        IObjectCreationOperation => IsOwn(step.Type),
        IInvocationOperation { TargetMethod.Name: "MemberwiseClone" } => IsOwn(step.Receiver()?.Type),
        _ => false,
    };

    /// <summary>Whether a new object goes straight into a static instance.</summary>
    private bool IsInstance(IOperation creation, ISymbol member) =>
        creation.Ancestors().FirstOrDefault(static it => it is not IConversionOperation) switch
        {
            null or ISymbolInitializerOperation => _instances.Any(member.Is),
            ISimpleAssignmentOperation assignment => _instances.Any(it => it.Is(assignment.Target.Symbol())),
            _ => false,
        };

    private bool IsOwn(ITypeSymbol? type) => type.SelfAndBases().Any(_type.Is);
}
