using System.Collections.Generic;
using System.Linq;
using CoreEngine.Analyzers.Generation;
using Microsoft.CodeAnalysis;
using Microsoft.CodeAnalysis.Operations;

namespace CoreEngine.Analyzers;

/// <summary>A class that stands for an enum: its values are static instances, which are read back as themselves.
/// </summary>
internal sealed class Enumeration
{
    private readonly INamedTypeSymbol _type;
    private readonly Project _project;
    private readonly ISymbol[] _instances;

    private Enumeration(INamedTypeSymbol type, Project project)
    {
        (_type, _project) = (type, project);
        _instances =
        [
            .. type.GetMembers().Where(it => it.IsStatic && it switch
            {
                IFieldSymbol value => value.IsReadOnly && value.Name[0] != '<' && IsOwn(value.Type),
                IPropertySymbol { SetMethod: null } value => IsOwn(value.Type) && IsAutomatic(value),
                _ => false,
            }),
        ];
    }

    /// <summary>No caller creates another instance. Ardalis.SmartEnum finds only the static ones, too.</summary>
    private bool IsClosed => _instances.Length > 1
        && (_type.SelfAndBases().Any(it => it.Name.Contains("Enum") && it.TypeArguments.Any(_type.Is))
            || Family.Append(_type).All(it => (it.DeclaredAccessibility == Accessibility.Private && !it.Is(_type))
                || it.InstanceConstructors.All(static made => made.DeclaredAccessibility
                    is Accessibility.Private or Accessibility.Protected or Accessibility.ProtectedAndInternal)));

    private IEnumerable<INamedTypeSymbol> Family => _project.TypesNear(_type).Where(IsOwn);

    private IEnumerable<IFieldSymbol> Fields => Family.SelectMany(it => StoredField.Of(it, _project))
        .Where(static it => it.IsStored).Select(static it => it.Field);

    /// <summary>A field that refers to another instance has no JSON until all instances have theirs.</summary>
    private bool IsRecursive => Fields.Any(it => Mentions(it.Type, _type));

    internal static Enumeration? Of(ITypeSymbol? type, Project project) =>
        type is INamedTypeSymbol { TypeKind: TypeKind.Class, IsRecord: false, IsGenericType: false } named
        && (project.Declares(type) || project.IsLibrary(type))
        && new Enumeration(named, project) is { _instances.Length: > 0 } found && found.IsSound() ? found : null;

    /// <summary>An expression for its serializer.</summary>
    /// <param name="fields">Gives the serializer of the fields.</param>
    internal string Write(Unit unit, System.Func<string> fields)
    {
        (string Name, ISymbol Symbol)[] values = [.. _instances.Select(it => (Code.GivenName(it) ?? it.Name, it))];
        unit.RequireDistinct(values);
        string name = Code.Of(_type);
        return $"{Code.Model}.Instances<{name}>({(IsClosed && !CanStoreFields(unit) ? "null" : fields())}, "
            + $"static () => [{Code.List(values.Select(it => $"({Code.Of(it.Name)}, {name}.@{it.Symbol.Name})"))}], "
            + $"isClosed: {Code.Of(IsClosed)})";
    }

    private static bool IsPlain(ITypeSymbol type) => type.WithoutNullable() is { } plain
        && (Scalars.CodecOf(plain) is not null || plain.TypeKind == TypeKind.Enum || plain.IsTupleType
            || CollectionKind.Of(plain) is not null || !(plain.TypeKind == TypeKind.Delegate || plain.IsIn("System")));

    private static bool Mentions(ITypeSymbol type, ITypeSymbol sought) => type.SelfAndBases().Any(sought.Is)
        || (type is IArrayTypeSymbol array && Mentions(array.ElementType, sought))
        || (type is INamedTypeSymbol named && named.TypeArguments.Any(it => Mentions(it, sought)));

    private static bool IsAutomatic(IPropertySymbol property) =>
        property.GetMethod.Attribute("CompilerGenerated") is not null
        || property.ContainingType.GetMembers().OfType<IFieldSymbol>().Any(it => property.Is(it.AssociatedSymbol));

    /// <summary>The fields of a package's base class may change with its version.</summary>
    private bool CanStoreFields(Unit unit) =>
        _type.SelfAndBases().All(it => it.SpecialType != 0 || it.ContainingAssembly.Is(_type.ContainingAssembly))
        && Family.All(unit.CanUse) && Fields.All(static it => IsPlain(it.Type)) && !IsRecursive;

    private bool IsSound()
    {
        bool isValue = _type.SelfAndBases().Any(it => it.SpecialType == 0 && it.GetMembers("Equals").Any());
        return _instances.All(static it => it.DeclaredAccessibility is Accessibility.Public or Accessibility.Internal)
            && (IsClosed || !(isValue || IsRecursive))
            && Fields.All(static it => it.IsReadOnly || ((new StoredField(it).Declared as IPropertySymbol)?.SetMethod
                ?? (ISymbol)it).DeclaredAccessibility is Accessibility.Private or Accessibility.Protected)
            && (_project.Declares(_type)
                ? !_project.Types.SelectMany(static it => it.GetMembers()).Any(CreatesOrChanges)
                : Fields.All(it => it.IsReadOnly || IsClosed) && !_type.GetMembers().Any(MayCreate));
    }

    /// <summary>Without the source, a method that returns the type may be a factory.</summary>
    private bool MayCreate(ISymbol member) =>
        member is IMethodSymbol { MethodKind: MethodKind.Ordinary or MethodKind.UserDefinedOperator } method
        && IsOwn(method.ReturnType) && method.Name is not ("FromName" or "FromValue" or "Parse");

    private bool CreatesOrChanges(ISymbol member) => member is not ITypeSymbol && !_instances.Any(member.Is)
        && member is not IMethodSymbol { MethodKind: MethodKind.StaticConstructor }
        && _project.BodyOf(member).DescendantsAndSelf().Any(step => step switch
        {
            IObjectCreationOperation => IsOwn(step.Type),
            IInvocationOperation { TargetMethod.Name: "MemberwiseClone" } => IsOwn(step.Receiver()?.Type),
            IAssignmentOperation change => member.Name is not ".ctor" && Changes(change.Target),
            IIncrementOrDecrementOperation change => member.Name is not ".ctor" && Changes(change.Target),
            _ => false,
        });

    private bool Changes(IOperation target) => IsOwn(target.Receiver()?.Type) && !target.Symbol().IsMarked("NotStored");

    private bool IsOwn(ITypeSymbol? type) => type.SelfAndBases().Any(_type.Is);
}
